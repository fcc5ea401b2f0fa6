import { execFile } from 'node:child_process';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { AuditArchiveView, Problem } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { CONFIG, type Config } from '../../apps/api/src/platform/config/config.js';
import { verifyArchives } from '../../apps/cli/src/audit-archives.js';
import { type StartedCluster, startCluster } from '../support/cluster.js';
import { ROOT } from '../support/stack.js';

let site: StartedCluster;
let config: Config;
const archives: AuditArchiveView[] = [];
const sql = (text: string) => site.database.pool.query(text);

beforeAll(async () => {
  site = await startCluster();
  config = site.api.app.get<Config>(CONFIG);
  // As release 0.1.0 wrote them: unbounded, and without the token's id.
  await sql(`SELECT audit_append('token/año', 'console.open', 'drvm/lab', '${site.tenantId}',
      jsonb_build_object('command', repeat('x', CASE WHEN n <= 40 THEN 900000 ELSE 1 END), 'share', 1.50))
    FROM generate_series(1, 250) n`);
});
afterAll(() => site?.stop());

async function drvs(...words: string[]) {
  const env = { ...process.env, DRVS_URL: site.api.url, DRVS_TOKEN: site.api.bootstrap.token };
  const cli = join(ROOT, 'apps/cli/dist/main.js');
  return JSON.parse((await promisify(execFile)(process.execPath, [cli, '--json', ...words], { env })).stdout);
}
const archive = <T = AuditArchiveView>(before = '2999-01-01T00:00:00Z', by = site.api.admin) =>
  by.post<T>('/audit/archives', { before });
const verify = async () => (await site.api.admin.get('/audit/verify')).expect(200);

test('no entry is removed unless it is in a file', async () => {
  await expect(sql('DELETE FROM audit_entry WHERE id = 1')).rejects.toThrow('unless archived');
  const folder = join(config.dataFolder, 'audit-archive');
  await writeFile(folder, 'not a folder');
  expect((await archive<Problem>()).expect(409).hint).toContain('No entry was removed');
  await rm(folder);
  expect((await archive('2000-01-01T00:00:00Z')).expect(200).file).toBeNull();
  expect(await verify()).toMatchObject({ intact: true, entries: 251, archived: 0 });
});

test('the files and the database remain one chain', async () => {
  await sql(`SELECT pg_sleep_until(max(at) + '1 second') FROM audit_entry`);
  archives.push(...(await drvs('audit', '--archive', '1s')));
  expect(archives.map(({ hasMore }) => hasMore)).toEqual([true, false]);
  expect(await verify()).toMatchObject({ intact: true, entries: 2, archived: 251 });
  (await archive(undefined, await site.api.clientFor('auditor', null))).expect(403);
  archives.push((await archive()).expect(200));
  const [first, second, third] = archives.map(({ file }) => file) as [string, string, string];
  expect(await drvs('audit', '--verify', '--files', third, first, second)).toMatchObject({
    intact: true,
    archived: 254,
    unchecked: 0,
  });
  await expect(drvs('audit', '--verify', '--files', first, third)).rejects.toThrow('does not lead to');
});

test('any changed byte of a file is found', async () => {
  const { file, lastId, lastHash } = archives.at(-1)!;
  const original = await readFile(file!);
  const end = { id: Number(lastId), hash: lastHash };
  expect(await verifyArchives([file!], end)).toBe(252);
  await fc.assert(
    fc.property(fc.nat(original.length - 2), fc.nat(7), async (at, bit) => {
      await writeFile(file!, original.with(at, original[at]! ^ (1 << bit)));
      await expect(verifyArchives([file!], end)).rejects.toMatchObject({ code: 'AuditBroken' });
    }),
  );
});

test('the recovery of a forgotten password with the secret file is audited', async () => {
  await expect(drvs('user', 'password', 'admin')).rejects.toThrow('current password');
  await expect(drvs('user', 'password', 'admin', '--secret-file', config.bootstrapFile!)).rejects.toThrow(
    'current password',
  );
  const { password } = await drvs('user', 'password', 'admin', '--secret-file', config.secretFile);
  const file = join(config.dataFolder, 'password');
  await writeFile(file, `${password}\r\n`);
  await drvs('user', 'password', 'admin', '--current-password-file', file);
  expect((await drvs('audit')).slice(0, 3)).toMatchObject(
    ['user.change', 'user.change', 'user.change.failed'].map((action) => ({ action })),
  );
});

test('a broken chain is reported, and stays in the database as evidence', async () => {
  await sql('ALTER TABLE audit_entry DISABLE TRIGGER USER; DELETE FROM audit_entry WHERE id = 256');
  expect(await verify()).toMatchObject({ intact: false, firstBroken: '257' });
  expect((await archive<Problem>()).expect(409).detail).toContain('broken at entry 257');
});
