/**
 * File names are bytes, and the API's are Unicode. A byte that is not UTF-8 is shown as the private-use character
 * U+EF00 + byte. A name that really contains such a character is escaped as well, so every name converts back exactly.
 */
import { isUtf8 } from 'node:buffer';

const ESCAPE_BASE = 0xef00;
const ESCAPE = /([\uef80-\uefff])/;

export function nameOf(bytes: Buffer): string {
  const text = bytes.toString();
  if (isUtf8(bytes) && !ESCAPE.test(text)) return text;
  let name = '';
  for (let at = 0; at < bytes.length;) {
    const length = [1, 2, 3, 4].find((count) => isUtf8(bytes.subarray(at, at + count)));
    const character = length === undefined ? null : bytes.toString('utf8', at, at + length);
    const isKept = character !== null && !ESCAPE.test(character);
    name += isKept ? character : String.fromCharCode(ESCAPE_BASE + bytes[at]!);
    at += isKept ? length! : 1;
  }
  return name;
}

export const bytesOf = (name: string): Buffer =>
  Buffer.concat(
    name
      .split(ESCAPE)
      .map((part, index) =>
        index % 2 === 1 ? Buffer.of(part.charCodeAt(0) - ESCAPE_BASE) : Buffer.from(part),
      ),
  );
