import { csvLines } from './csv.js';
import { formatOf } from './sheet.js';

const ADDRESS = String.raw`[^\s<>,;"@]{1,64}@[^\s<>,;"@]{1,255}`;
const ITEM = new RegExp(
  String.raw`(?:(?:"([^"]{0,200})" ?|([^<>;"@]{0,200}))<(${ADDRESS})>|"?(${ADDRESS})"?)(?:[\s,;]+|$)`,
  'y',
);

export interface ListedAddress {
  line: number;
  address: string;
  name: string;
}

/** Addresses as they are pasted from a mail program, each alone or as `Name <address>`. Null if the text has anything else. */
export function readAddressList(bytes: Uint8Array): ListedAddress[] | null {
  if (formatOf(bytes) !== 'text') return null;
  const found: ListedAddress[] = [];
  for (const [index, untrimmed] of csvLines(bytes).entries()) {
    const text = untrimmed.replace(/^[\s,;]+/, '');
    for (ITEM.lastIndex = 0; ITEM.lastIndex < text.length;) {
      const [, quoted, plain, bracketed, bare] = ITEM.exec(text) ?? [];
      const address = bracketed ?? bare;
      if (address === undefined) return null;
      found.push({ line: index + 1, address, name: (quoted ?? plain ?? '').trim() });
    }
  }
  return found.length > 0 ? found : null;
}
