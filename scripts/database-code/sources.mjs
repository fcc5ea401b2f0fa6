// Reads prisma/code and splits its files into statements. PostgreSQL does the rest of the parsing.
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** @typedef {{ kind: string, sql: string, file: string, line: number }} Statement */

const ROOT = join(import.meta.dirname, '../..');
/** A comment, string, quoted name or dollar-quoted body, each of which may contain a semicolon; or any other token. */
const TOKEN =
  /(?<comment>--[^\r\n]*|\/\*.*?\*\/)|[Ee]'(?:\\.|''|[^'\\])*'|'[^']*'|"[^"]*"|(?<tag>\$\w*\$).*?\k<tag>|\w+|\S/gs;
const DEFINITION = /^CREATE\s+(?:CONSTRAINT\s+)?(FUNCTION|TRIGGER|POLICY)\b/i;

/** @type {() => Record<string, string>} the text of each file, by its path in the repository */
export function readSources() {
  const files = globSync('prisma/code/**/*.sql', { cwd: ROOT }).sort();
  return Object.fromEntries(files.map((file) => [file, readFileSync(join(ROOT, file), 'utf8')]));
}

/** @type {(text: string, offset: number) => number} */
export const newlinesBefore = (text, offset) => text.slice(0, offset).split('\n').length - 1;

/** @type {(file: string, source: string) => Statement[]} */
export function statementsOf(file, source) {
  const text = source.replaceAll('\r\n', '\n');
  const statements = [];
  let start = null;
  for (const token of text.matchAll(TOKEN)) {
    if (token.groups.comment) continue;
    start ??= token.index;
    if (token[0] !== ';') continue;
    statements.push(definitionOf(text.slice(start, token.index + 1), file, newlinesBefore(text, start) + 1));
    start = null;
  }
  if (start !== null)
    throw new Error(`${file}:${newlinesBefore(text, start) + 1}: the statement lacks its semicolon`);
  return statements;
}

/** @type {(sql: string, file: string, line: number) => Statement} */
function definitionOf(sql, file, line) {
  const kind = DEFINITION.exec(sql)?.[1].toUpperCase();
  if (kind) return { kind, sql, file, line };
  throw new Error(
    `${file}:${line}: expected CREATE FUNCTION, CREATE TRIGGER or CREATE POLICY, without OR REPLACE. Put other SQL in a migration.`,
  );
}
