const folded = (text: string): string => text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase();

/** Whether each word occurs in one of the texts. Letter case and accents do not count. */
export function hasWords(words: string, texts: readonly (string | null | undefined)[]): boolean {
  if (words.trim() === '') return true;
  const all = folded(texts.join(' '));
  return folded(words)
    .split(/\s+/)
    .every((word) => all.includes(word));
}
