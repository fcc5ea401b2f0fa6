import { type Localizable, msg } from '@drvs/contracts/localizable';
import { InputError } from '../input-error.js';

/** A row that is not empty. `line` is where it begins in the file, from 1. */
export interface SheetRow {
  line: number;
  cells: string[];
}

export interface Sheet {
  name: string;
  rows: SheetRow[];
}

/** Bounds the work for one file. Callers have lower limits of their own. */
export const MAX_LINES = 10_000;
export const MAX_COLUMNS = 256;
export const MAX_SHEETS = 20;
export const MAX_CELLS = 500_000;

export const tooLarge = (what: Localizable): InputError =>
  new InputError(
    'FileTooLarge',
    msg`the file has more than ${what}`,
    'Split it, or remove what is not needed.',
  );

/** The column's letters in a spreadsheet: A for 0, AA for 26. */
export const columnLetters = (index: number): string =>
  (index < 26 ? '' : columnLetters(Math.floor(index / 26) - 1)) + String.fromCharCode(65 + (index % 26));

export function formatOf(bytes: Uint8Array): 'xls' | 'zip' | 'text' {
  const begins = (...magic: number[]): boolean => magic.every((byte, at) => bytes[at] === byte);
  if (begins(0xd0, 0xcf, 0x11, 0xe0)) return 'xls';
  return begins(0x50, 0x4b, 3, 4) ? 'zip' : 'text';
}
