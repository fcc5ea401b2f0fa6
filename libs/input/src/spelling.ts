/** Without accents, invisible marks and outer spaces; other spaces are single, and full-width forms plain. */
export const plain = (text: string): string =>
  text
    .normalize('NFD')
    .replace(/[\p{M}\p{Cf}]/gu, '')
    .replace(/[\uFF01-\uFF5E]/g, (wide) => wide.normalize('NFKC'))
    .replace(/\u2212/g, '-')
    .replace(/\s+/g, ' ')
    .trim();

const MAX_NAME_LENGTH = 63;

/** The nearest valid name of a DRVM or user, `maria-nunez` for `María Núñez`; empty if nothing of the text is left. */
export const suggestName = (text: string): string =>
  plain(text)
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '')
    .slice(0, MAX_NAME_LENGTH)
    .replace(/-$/, '');
