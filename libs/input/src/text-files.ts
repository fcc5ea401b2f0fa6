import { msg } from '@drvs/contracts/localizable';
import { InputError } from './input-error.js';

const LINE_FEED = 0x0a;

/**
 * A text file as editors and spreadsheets save it: UTF-8 or UTF-16, with or without a byte-order mark, or Windows-1252.
 * @throws InputError UnreadableFile
 */
export function decodeText(bytes: Uint8Array): string {
  const text = decode(bytes);
  if (text !== null && !text.includes('\0')) return text.replace(/^\uFEFF+/, '');
  throw new InputError('UnreadableFile', 'the file is not text, or is damaged', 'Save it as UTF-8 text.');
}

function decode(bytes: Uint8Array): string | null {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0))
    return strictly('utf-16le', bytes);
  if ((first === 0xfe && second === 0xff) || first === 0) return strictly('utf-16be', bytes);
  return strictly('utf-8', bytes) ?? mostlyWindows(bytes);
}

function strictly(encoding: string, bytes: Uint8Array): string | null {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** Line by line, because a file that two programs have written to can hold both encodings. */
function mostlyWindows(bytes: Uint8Array): string {
  const [utf8, windows] = [new TextDecoder('utf-8'), new TextDecoder('windows-1252')];
  let text = '';
  for (let start = 0; start < bytes.length; ) {
    const end = bytes.indexOf(LINE_FEED, start) + 1 || bytes.length;
    const line = bytes.subarray(start, end);
    const tried = utf8.decode(line);
    // Without `stream`, some versions of Node decode Windows-1252 as ISO 8859-1.
    text += tried.includes('\uFFFD') ? windows.decode(line, { stream: true }) : tried;
    start = end;
  }
  return text;
}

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
