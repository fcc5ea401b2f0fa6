import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { databaseUrl } from '../../apps/cli/src/stack/postgres.js';
import { sql } from './sql.js';

/** Runs SQL in the database of a stack. */
export async function stackSql({ data }, text, values = undefined) {
  const { database } = JSON.parse(await readFile(join(data, 'stack.json'), 'utf8'));
  return sql(await databaseUrl(join(data, 'secrets/database-password'), database.port), text, values);
}
