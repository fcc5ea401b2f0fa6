/**
 * Excel also saves CSV as Mac Roman and as CP850 ("CSV (MS-DOS)"). Any bytes decode as Windows-1252, so these files show only in
 * words that cannot be spelled that way. The patterns below match bytes.
 */
import { isUtf8 } from 'node:buffer';
import { msg } from '@drvs/contracts/localizable';
import { InputError, quoted } from '../input-error.js';

/** An accented letter inside a word, where both other encodings have a symbol or a capital. */
const VALID_ACCENT = /[a-z][ßâãçèéêëíñóôõöü]|[A-Z][ßâãçèéêëíñóôõöü][a-z]|[A-Z][ÁÉÚÑ][A-Z]/;

const MISPLACED = new RegExp(
  [
    // Both have most accented letters in 0x80 to 0xA7. Windows-1252 has punctuation there, and the ligature of "œu".
    /[A-Za-z](?!\x94(?![a-z])|(?<=\b[dl])\x92|\x9cu)[\x80-\xa7µ¶](?![A-Z])/,
    /(?![\x91-\x93\x96\x97\xa0¡]|\x9cu|\x8c[Uu])[\x80-\xa7µ¶][A-Za-z]/,
    // Most of their other letters get the wrong case: "çlvarez", "GARCêA", "JoÆo", "SÆo".
    /(?<![A-Za-z\xc0-\xff])[\xe0-\xff][A-Za-z\x80-\x9f]|[A-Z][\xe0-\xff][A-Z]|[A-Z]{2}[\xe0-\xff]/,
    /[a-z][\xc0-\xde]|[A-Z][\xc0-\xde][A-Z]?[a-z]/,
    // The rest get impossible neighbours: "GARCÖA", "JOÌO", "OÕBRIEN", "Simäes", "Weiá".
    /Ö[AO]|[AEU]Ö|Ì[A-Z]|Õ[A-DF-Z]|äe|eiá|aá/,
  ]
    .map(({ source }) => source)
    .join('|'),
);

/** @throws InputError if an 8-bit file has a misplaced byte in a word, and no accent that is valid only in Windows-1252 */
export function requireKnownCodePage(bytes: Uint8Array, lines: readonly string[]): void {
  if (isUtf8(bytes) || bytes.includes(0)) return;
  const raw = Buffer.from(bytes).toString('latin1');
  const misplaced = MISPLACED.exec(raw);
  if (!misplaced || VALID_ACCENT.test(raw)) return;
  const line = raw.slice(0, misplaced.index).split(/\r\n|\n|\r/).length;
  throw new InputError(
    'UnreadableFile',
    msg`the file may be in a Mac or MS-DOS encoding, which is not supported: line ${line} reads ${quoted(lines[line - 1]!)}`,
    'Save it as "CSV UTF-8" or as .xlsx.',
  );
}
