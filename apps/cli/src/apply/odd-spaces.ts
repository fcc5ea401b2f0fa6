/** Text from a web page or a word processor has spaces that look like YAML's, and are not. */
import { type Document, visit } from 'yaml';

const ODD = '[\\u00a0\\u1680\\u2000-\\u200d\\u202f\\u205f\\u2060\\u3000\\ufeff]';
/** In the indentation, or beside the punctuation of YAML. */
const MISPLACED = new RegExp(`(?<=^[ \\t]*(?:- *)?|[:,{[] *)${ODD}|${ODD}(?= *(?:[#}\\]]|$))`, 'gmu');

/** The offset of the first one that stands where YAML needs a plain space, or in a key. */
export function findOddSpace(text: string, document: Document): number | undefined {
  const texts: [number, number][] = [];
  const found = [...text.matchAll(MISPLACED)].map(({ index }) => index);
  visit(document, {
    Scalar(role, { type, range }) {
      const [start = 0, end = 0] = range ?? [];
      const at = text.slice(start, end).search(new RegExp(ODD, 'u'));
      if (type !== 'PLAIN') texts.push([start, end]);
      else if (role === 'key' && at >= 0) found.push(start + at);
    },
  });
  const isText = (at: number): boolean => texts.some(([start, end]) => at >= start && at < end);
  const isComment = (at: number): boolean =>
    /(^|[ \t])#/.test(text.slice(text.lastIndexOf('\n', at) + 1, at));
  return found.sort((a, b) => a - b).find((at) => !isText(at) && !isComment(at));
}

export function nameOfSpace(character: string): string {
  const code = `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
  return `${'\u00a0\u2007\u202f'.includes(character) ? 'a no-break space' : 'an unusual or invisible space'} (${code})`;
}
