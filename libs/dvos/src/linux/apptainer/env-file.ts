/**
 * Reads the file of `--env-file`. Apptainer gives it to a shell, so this follows a shell's quotes and comments. Apptainer also
 * expands `$` within single quotes, and keeps a backslash outside of quotes, so both are refused.
 */

const TOKEN = /[\s;]+|#.*|((?:[^\s'"\\$`;&|<>()]|'[^'$`]*'|"(?:[^"\\$`]|\\[^$`\n])*")+)|(.)/g;
const QUOTED = /'([^']*)'|"((?:[^"\\]|\\.)*)"/g;

const unquoted = (word: string): string =>
  word.replace(
    QUOTED,
    (_, single?: string, double?: string) => single ?? double!.replace(/\\(["\\])/g, '$1'),
  );

/** @returns its words without `export`; null if it needs a shell to expand or run something */
export function readEnvFile(text: string): string[] | null {
  const tokens = [...text.replaceAll('\r\n', '\n').matchAll(TOKEN)];
  if (tokens.some(([, , special]) => special !== undefined)) return null;
  return tokens.flatMap(([, word]) => (word === undefined || word === 'export' ? [] : unquoted(word)));
}
