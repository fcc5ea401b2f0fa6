// Text and bytes. A string holds any bytes: what is not UTF-8 becomes units from U+DC80 to U+DCFF, one for each byte, and is
// written back as it was. So every command may treat every file as text.

const ESCAPED: u32 = 0xdc00;

/** Bytes that the character at `at` has, or 0 when no valid one begins there. */
function sequenceLength(at: usize, end: usize): i32 {
  const first = load<u8>(at);
  const length = first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 0;
  if (length < 2) return length;
  if (at + length > end) return 0;
  for (let i = 1; i < length; i++) if ((load<u8>(at + i) & 0xc0) != 0x80) return 0;
  const second = load<u8>(at, 1);
  if (first == 0xe0 && second < 0xa0) return 0;
  if (first == 0xed && second > 0x9f) return 0;
  if (first == 0xf0 && second < 0x90) return 0;
  if (first == 0xf4 && second > 0x8f) return 0;
  return length;
}

/** UTF-16 units of the bytes, written to `target` unless that is 0. @returns how many */
function widen(pointer: usize, length: i32, target: usize): i32 {
  let units = 0;
  const end = pointer + length;
  while (pointer < end) {
    const size = sequenceLength(pointer, end);
    let code: u32 = load<u8>(pointer);
    if (size == 0) code |= ESCAPED;
    else if (size == 2) code = ((code & 0x1f) << 6) | (load<u8>(pointer, 1) & 0x3f);
    else if (size == 3) code = ((code & 0xf) << 12) | ((<u32>load<u8>(pointer, 1) & 0x3f) << 6) | (load<u8>(pointer, 2) & 0x3f);
    else if (size == 4) {
      code = ((code & 7) << 18) | ((<u32>load<u8>(pointer, 1) & 0x3f) << 12) | ((<u32>load<u8>(pointer, 2) & 0x3f) << 6) | (load<u8>(pointer, 3) & 0x3f);
      code -= 0x10000;
      if (target != 0) store<u16>(target + (units << 1), 0xd800 | (code >> 10));
      units++;
      code = ESCAPED | (code & 0x3ff);
    }
    if (target != 0) store<u16>(target + (units << 1), code);
    units++;
    pointer += size == 0 ? 1 : size;
  }
  return units;
}

export function decodeText(pointer: usize, length: i32): string {
  if (length == 0) return "";
  let plain = 0;
  while (plain < length && load<u8>(pointer + plain) < 0x80) plain++;
  const units = plain == length ? length : widen(pointer, length, 0);
  const text = changetype<string>(__new(<usize>units << 1, idof<String>()));
  const target = changetype<usize>(text);
  if (plain < length) widen(pointer, length, target);
  else for (let i = 0; i < length; i++) store<u16>(target + (i << 1), load<u8>(pointer + i));
  return text;
}

/** Bytes of the text, written to `target` unless that is 0. @returns how many */
export function encodeText(text: string, target: usize): i32 {
  let bytes = 0;
  const length = text.length;
  for (let i = 0; i < length; i++) {
    let code: u32 = text.charCodeAt(i);
    if (code < 0x80) {
      if (target != 0) store<u8>(target + bytes, code);
      bytes++;
      continue;
    }
    if ((code & 0xfc00) == 0xd800 && i + 1 < length && (text.charCodeAt(i + 1) & 0xfc00) == 0xdc00) {
      code = 0x10000 + ((code & 0x3ff) << 10) + (text.charCodeAt(++i) & 0x3ff);
    } else if (code >= 0xdc80 && code <= 0xdcff) {
      if (target != 0) store<u8>(target + bytes, code & 0xff);
      bytes++;
      continue;
    }
    const size = code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    if (target != 0) {
      store<u8>(target + bytes, (size == 2 ? 0xc0 : size == 3 ? 0xe0 : 0xf0) | (code >> (6 * (size - 1))));
      for (let k = 1; k < size; k++) store<u8>(target + bytes + k, 0x80 | ((code >> (6 * (size - 1 - k))) & 0x3f));
    }
    bytes += size;
  }
  return bytes;
}

/** The text's bytes with a NUL after them. */
export function toBytes(text: string): StaticArray<u8> {
  const bytes = new StaticArray<u8>(encodeText(text, 0) + 1);
  encodeText(text, changetype<usize>(bytes));
  return bytes;
}

/** Strings as the kernel takes lists of them: each ended by a NUL. */
export function toByteList(texts: string[]): StaticArray<u8> {
  let size = 0;
  for (let i = 0; i < texts.length; i++) size += encodeText(texts[i], 0) + 1;
  const bytes = new StaticArray<u8>(size);
  let at = changetype<usize>(bytes);
  for (let i = 0; i < texts.length; i++) at += encodeText(texts[i], at) + 1;
  return bytes;
}

/** The texts with a separator between them. `join` of arrays takes the square of the time when it is compiled to be small. */
export function joined(texts: string[], separator: string): string {
  if (texts.length == 0) return "";
  let units = separator.length * (texts.length - 1);
  for (let i = 0; i < texts.length; i++) units += texts[i].length;
  const text = changetype<string>(__new(<usize>units << 1, idof<String>()));
  let at = changetype<usize>(text);
  for (let i = 0; i < texts.length; i++) {
    if (i > 0) at = copyUnits(separator, at);
    at = copyUnits(texts[i], at);
  }
  return text;
}

function copyUnits(text: string, target: usize): usize {
  const bytes = <usize>text.length << 1;
  memory.copy(target, changetype<usize>(text), bytes);
  return target + bytes;
}

/** Where the character at `at` ends: one beyond U+FFFF has two units. */
export function characterEnd(text: string, at: i32): i32 {
  return at + ((text.charCodeAt(at) & 0xfc00) == 0xd800 && at + 1 < text.length ? 2 : 1);
}

export function characterCount(text: string): i32 {
  let count = 0;
  for (let at = 0; at < text.length; at = characterEnd(text, at)) count++;
  return count;
}

export function charactersOf(text: string): string[] {
  const characters: string[] = [];
  for (let at = 0; at < text.length; at = characterEnd(text, at)) characters.push(text.substring(at, characterEnd(text, at)));
  return characters;
}

/** As `substring`, counted in characters. */
export function characterSlice(text: string, from: i32, to: i32): string {
  let start = 0;
  for (let i = 0; i < from && start < text.length; i++) start = characterEnd(text, start);
  let end = start;
  for (let i = from; i < to && end < text.length; i++) end = characterEnd(text, end);
  return text.substring(start, end);
}

/** The same bytes with one unit for each. */
export function asByteUnits(text: string): string {
  const bytes = toBytes(text);
  if (bytes.length - 1 == text.length) return text;
  const units = new Array<i32>(bytes.length - 1);
  for (let i = 0; i < units.length; i++) units[i] = bytes[i] < 0x80 ? <i32>bytes[i] : <i32>ESCAPED | bytes[i];
  return String.fromCharCodes(units);
}

export function isDigit(code: i32): bool {
  return code >= 48 && code <= 57;
}

export function isLetter(code: i32): bool {
  return (code | 32) >= 97 && (code | 32) <= 122;
}

/** Of names of variables, and of words in regular expressions. */
export function isWordUnit(code: i32): bool {
  return isLetter(code) || isDigit(code) || code == 95;
}

export function isSpace(code: i32): bool {
  return code == 32 || (code >= 9 && code <= 13);
}

/** A whole number with its sign, or `i64.MIN_VALUE` when the text is none. */
export function parseWhole(text: string): i64 {
  let at = text.startsWith("-") || text.startsWith("+") ? 1 : 0;
  if (at == text.length) return i64.MIN_VALUE;
  let value: i64 = 0;
  for (; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (!isDigit(code) || value > (i64.MAX_VALUE - (code - 48)) / 10) return i64.MIN_VALUE;
    value = value * 10 + (code - 48);
  }
  return text.startsWith("-") ? -value : value;
}

/** A text as calls take it. The pointer is good for as long as the object is referred to. */
export class Encoded {
  private bytes: StaticArray<u8>;

  constructor(text: string) {
    this.bytes = toBytes(text);
  }

  get pointer(): usize {
    return changetype<usize>(this.bytes);
  }

  get length(): i32 {
    return this.bytes.length - 1;
  }
}
