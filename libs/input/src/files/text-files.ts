import { isAscii, isUtf8 } from 'node:buffer';
import { msg } from '@drvs/contracts/localizable';
import { analyse } from 'chardet';
import { InputError } from '../input-error.js';

/** chardet overlooks an invalid last character, and UTF-16 of fewer than four bytes. */
const PADDING = Buffer.from('\n\n');

/**
 * A text file as editors and spreadsheets save it: UTF-8 or UTF-16, with or without a byte-order mark, or Windows-1252.
 * @throws InputError UnreadableFile
 */
export function decodeText(bytes: Uint8Array): string {
  // Only one 8-bit encoding is supported, so chardet's ranking of those is not used.
  // It takes the `ÁŠ` of Windows-1252 for UTF-8, in which the byte of `Á` never occurs.
  const supported = bytes.includes(0xc1) ? /^UTF-16/ : /^UTF-(8|16)/;
  const unicode = analyse(Buffer.concat([bytes, PADDING])).find(({ name }) => supported.test(name));
  if (!unicode?.name.startsWith('UTF-16')) requireOneEncoding(bytes);
  let text: string;
  try {
    text = new TextDecoder(unicode?.name ?? 'windows-1252', { fatal: true }).decode(bytes);
  } catch {
    throw notText();
  }
  if (text.includes('\0')) throw notText();
  return text.replace(/^\uFEFF+/, '');
}

/** Either decoder would garble some lines of a file that two programs have written. */
function requireOneEncoding(bytes: Uint8Array): void {
  if (isUtf8(bytes) || bytes.includes(0)) return;
  const lines = Buffer.from(bytes)
    .toString('latin1')
    .split(/\r\n|\r|\n/)
    .map((line) => Buffer.from(line, 'latin1'));
  const valid = lines.findIndex((line) => isUtf8(line) && !isAscii(line)) + 1;
  if (valid === 0) return;
  const invalid = lines.findIndex((line) => !isUtf8(line)) + 1;
  throw new InputError(
    'UnreadableFile',
    msg`the file mixes encodings: line ${valid} is UTF-8, and line ${invalid} is not`,
    msg`Open it as UTF-8, retype the damaged characters from line ${invalid} on, and save it as UTF-8.`,
  );
}

const notText = (): InputError =>
  new InputError('UnreadableFile', 'the file is not text, or is damaged', 'Save it as UTF-8 text.');

/** @throws InputError UnreadableFile */
export function parseJsonFile(bytes: Uint8Array): unknown {
  const text = decodeText(bytes);
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new InputError(
      'UnreadableFile',
      msg`the file is not JSON: ${(error as Error).message}`,
      'JSON has double quotes, no comments and no comma after the last item.',
    );
  }
}
