/** Validates the names of a roster that was read as Windows-1252. Only its names show that it was saved in another 8-bit encoding. */
import { DrvsError, msg } from '@drvs/contracts';
import type { TableRow } from '@drvs/input/tables';
import type { RosterColumn } from './roster-table.js';

/** Punctuation that real names have. It counts as a space between words. */
const PUNCTUATION = [
  /(?<=‘.*)’|(?<!\p{L})[‘’“„«¡¿–—]|[”“»](?!\p{L})|[´·°\u00ad]/gu, // “Pepe”, van ’t Hoff, Gal·la
  /[‘’–—](?=\p{Lu})|’(?=h)|(?<=g)[‘’](?=[aeioub])|(?<=[adou])’(?!\p{L})/gu, // O’Brien, Floc’h, Ndung’u, Cantu’
  /(?<=(?<!\p{L})[DdLl])’(?=[aeiouyéè]\p{L}{3})|(?<=(?<!\p{L})[AEINOS])[‘’](?=\p{L}{3})/gu, // D’angelo, O’neill
  /(?<=[ae])[‘’](?=[aiu][^s]|u|[^aeiou][aiu])/gu, // Sa’id, Ja’far, Ka‘iulani
  /\u00a0(?!\p{Ll})|\u00a0(?=(?:d[aeiou]|d[ao]s|de[lnr]|l[ae]|l[ao]s|v[ao]n|[eiy])\s)/gu, // no-break spaces between words
];

/** Spellings that no real name has. The examples are common names, garbled. */
const IMPOSSIBLE = [
  /[\x80-\x9fƒˆµ]|\p{L}[^\p{L}\p{ASCII}]|[^\p{L}\p{ASCII}]\p{L}/u, // ƒric, Mar’a, N£¤ez, Micha³
  /\p{Ll}[ŠŽŒŸÆÏÕ]|\p{L}[ŠŽŒŸÆÏÕ]\p{Ll}|[êîòàéšå]\p{Lu}|ç(?![AOUÃÕ])\p{Lu}|\p{Lu}{2}[êîòàéç]/u, // JosŽ, GARCêA
  /(?<!\p{L})(?:ç[lnrgdv]|[êîò]\p{L}{3})|[ÌÍ]ES(?!\p{L})|ÌO|ÖA|[MT]ÖN(?!\p{L})|Œ[lw]/u, // çngel, JOÌO, GARCÖA
  /(?<!\p{L})(?!.r[šž][kt])[^\P{L}aeiouyà-ÿ]+[šž][bcdfghklmnprstw]/iu, // Jšrg and SCHŽFER, but not Krško
  /[aeiou]œ|œs?(?!\p{L})|œ\p{L}i[aeo]|eiá|(?:rau|[GgVr]o|[Hi]e)á(?!\p{L})|äes(?!\p{L})/u, // Raœl, Weiá, Simäes
  /ñ(?:[ks]|c[^h]|$)|iæ$|æw|ê[dgk]|[aeiouyáí]ø|ø[áí]|dø(?:ej|i)/iu, // Kamiñski, Dvoøák
  /è[aeioáíýk]|eèn|[bdmnptv]ì[jkmprstl]|ù[mž]/iu, // Kuèera, Nìmec
];

function isGarbled(name: string): boolean {
  const words = PUNCTUATION.reduce((text, pattern) => text.replace(pattern, ' '), name);
  return IMPOSSIBLE.some((pattern) => pattern.test(words));
}

/** One garbled name refuses the whole roster, because others may be wrong without showing it. @throws DrvsError */
export function requireLegibleNames(rows: readonly TableRow<RosterColumn>[]): void {
  for (const { line, cells } of rows) {
    const names = [cells.fullName, cells.givenName, cells.surname, cells.student].map((cell) => cell?.text);
    // A team may have a possessive: Ana’s team.
    const garbled = [...names, cells.team?.text.replaceAll('’s', "'s")].find(
      (name) => name && isGarbled(name),
    );
    if (garbled === undefined) continue;
    throw new DrvsError(
      'InvalidInput',
      msg`line ${line}: the name "${garbled.replace(/\p{Cc}/gu, '\ufffd')}" is garbled, so the file is neither UTF-8 nor Windows-1252`,
      { field: 'file', hint: 'Save the table as "CSV UTF-8" or .xlsx, and import that file.' },
    );
  }
}
