import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { LocalJournal } from './journal.js';

let folder: string;
let path: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-journal-'));
  path = join(folder, 'table.jsonl');
  jest.spyOn(console, 'error').mockImplementation(() => {});
});
afterEach(() => {
  jest.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

/** Opens a table of rows by id, adds `rows` and closes it. */
function session(...rows) {
  const table = new Map();
  const journal = new LocalJournal(path, () => [...table.values()]);
  journal.open((row) => table.set(row.id, row));
  for (const row of rows) {
    table.set(row.id, row);
    journal.append(row);
  }
  journal.close();
  return [...table.keys()];
}

test('an entry after a line that a crash cut short is not lost with it', () => {
  writeFileSync(path, '{"id":1}\n{"id":2,"a');
  session({ id: 3 }, { id: 4 });
  expect(session()).toEqual([1, 3, 4]);
  expect(readdirSync(folder)).toEqual(['table.jsonl']);
});

test('a file with other damage is kept as a copy, and its readable entries stay', () => {
  const damaged = '{"id":1}\n\0\0\0\nnull\n{"id":2}\n';
  writeFileSync(path, damaged);
  session({ id: 3 });
  expect(session()).toEqual([1, 2, 3]);
  expect(readFileSync(`${path}.damaged`, 'utf8')).toBe(damaged);
});

test('the file stays bounded, also over many short runs', () => {
  const row = { id: 1, text: 'x'.repeat(300_000) };
  for (let run = 0; run < 10; run++) session(row, row);
  expect(statSync(path).size).toBeLessThan(3_000_000);
  expect(session()).toEqual([1]);
});
