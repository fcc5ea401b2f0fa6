import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from '@jest/globals';
import { AccountTable } from './account-table.js';

const root = mkdtempSync(join(tmpdir(), 'drvs-accounts-'));
afterAll(() => rmSync(root, { recursive: true }));

function tableOf(accounts = []) {
  const path = mkdtempSync(join(root, 'state'));
  writeFileSync(join(path, 'accounts.json'), JSON.stringify({ version: 1, accounts }));
  return AccountTable.read({ path, guard: (work) => work() });
}
const ANOTHER = 'ana in the backup is another person than ana in this DRVM';

describe('The account of a backup', () => {
  test('follows its transfers', async () => {
    const table = await tableOf();
    const saved = await table.ensure({ id: 'first', name: 'ana' });
    const now = await table.reassign(await table.reassign(saved, 'second'), 'third');
    expect([...(await table.merge([saved]))]).toEqual([[2_000, now]]);
    expect(table.all).toEqual([now]);
  });

  test.each(['first', 'namesake'])('stays retired when the person %s has its name', async (id) => {
    const table = await tableOf();
    const saved = await table.ensure({ id: 'first', name: 'ana' });
    const retired = await table.reassign(saved, null);
    expect((await table.merge([saved])).get(2_000)).toEqual(retired);
    const later = await table.ensure({ id, name: 'ana' });
    expect((await table.merge([saved])).get(2_000)).toEqual(retired);
    expect([...(await table.merge(table.all)).values()]).toEqual([retired, later]);
  });

  test('brings its disk limit to a new DRVM, and leaves a later limit in force', async () => {
    const table = await tableOf();
    const saved = { name: 'ana', uid: 2_000, personId: 'first', diskLimitMiB: 100 };
    expect((await table.merge([saved])).get(2_000).diskLimitMiB).toBe(100);
    await table.limitDisk('ana', 200);
    expect((await table.merge([saved])).get(2_000).diskLimitMiB).toBe(200);
  });

  test('does not pass to a namesake with its uid, as after `start --fresh`', async () => {
    const table = await tableOf();
    const namesake = await table.ensure({ id: 'namesake', name: 'ana' });
    await expect(table.merge([{ ...namesake, personId: 'first' }], true)).rejects.toThrow(ANOTHER);
  });

  test('follows a transfer by release 0.4.0 only in its own DRVM', async () => {
    const now = { name: 'ana', uid: 2_000, personId: 'second' };
    const table = await tableOf([now]);
    await expect(table.merge([{ ...now, personId: 'first' }])).rejects.toThrow(ANOTHER);
    expect((await table.merge([{ ...now, personId: 'first' }], true)).get(2_000)).toEqual(now);
  });
});
