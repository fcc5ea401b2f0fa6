// Writes the migration for what has changed in prisma/code (docs/internals/database-code.md).
// The tests' loader lets this script start their scratch PostgreSQL from the TypeScript sources, without a build.
import '../test/runner/setup.mjs';
import { globSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compare } from './database-code/compare.mjs';
import { readSources } from './database-code/sources.mjs';

const ROOT = join(import.meta.dirname, '..');
const MIGRATIONS = 'prisma/migrations';
const USAGE = `npm run migration                     list what differs between prisma/code and the migrations
npm run migration -- NAME "REASON"    write the migration; NAME has lowercase letters, digits and underscores`;

/** @type {() => ReturnType<typeof compare>} */
async function compareWithMigrations() {
  const { startPostgres } = await import('../test/support/postgres.ts');
  const postgres = await startPostgres();
  try {
    return await compare(await postgres.createDatabase(), readSources());
  } finally {
    await postgres.stop();
  }
}

/** @type {() => number} the time as YYYYMMDDhhmmss, or more if the migration would not sort last with that */
function nextNumber() {
  const now = Number(new Date().toISOString().replace(/\D/g, '').slice(0, 14));
  const names = globSync('[0-9]*', { cwd: join(ROOT, MIGRATIONS) });
  return Math.max(now, ...names.map((name) => Number.parseInt(name, 10) + 1));
}

/** @type {(name: string, reason: string, sql: string) => string} the path of the new file */
function writeMigration(name, reason, sql) {
  const folder = join(MIGRATIONS, `${nextNumber()}_${name}`);
  const file = join(folder, 'migration.sql');
  mkdirSync(join(ROOT, folder));
  const header = `${reason}\nGenerated from prisma/code by \`npm run migration\`.`.replace(/^/gm, '-- ');
  writeFileSync(join(ROOT, file), `${header}\n\n${sql}\n`);
  return file;
}

/** @type {(args: string[]) => Promise<void>} */
async function main([name, ...words]) {
  if (name === '--help') return console.log(USAGE);
  const reason = words.join(' ').trim();
  if (name !== undefined && !(/^[a-z0-9_]+$/.test(name) && reason)) throw new Error(USAGE);
  const { changes, sql } = await compareWithMigrations();
  if (changes.length === 0) return console.log('The migrations match prisma/code.');
  console.log(changes.join('\n'));
  if (name === undefined) throw new Error('Write the migration with: npm run migration -- NAME "REASON"');
  console.log(`Wrote ${writeMigration(name, reason, sql)}`);
}

await main(process.argv.slice(2)).catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
