// Records in the database, and the release's command line.
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { ROOT } from '../../support/stack.js';
import { RECORDING_LIFETIME_DAYS, type StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

/** Of each list, the fields that users stored. */
const FIELDS = {
  'node list': ['id', 'name', 'labels'],
  'tenant list': ['id', 'name', 'quota'],
  'user list': ['id', 'name'],
  'token list': ['id', 'name', 'role', 'expiresAt'],
  'drvm list': ['id', 'name', 'tenant', 'dvos', 'replicas', 'createdAt'],
  'template list': ['id', 'name'],
  'schedule list': ['id', 'name', 'cron', 'timeZone'],
  'alert rules': ['id', 'name', 'metric', 'threshold'],
  'op list --all': ['id', 'kind', 'createdAt'],
};

/** @param drvm a running `mol` DRVM that an earlier group creates */
export function recordTests(site: StoredSite, drvm: string) {
  const { drvs } = site;
  const stored = site.store('records', async () => {
    const { password } = await drvs('user create student --tenant physics --role tenant-admin');
    const { token } = await drvs(
      `token create nightly --tenant physics --role member --expires ${RECORDING_LIFETIME_DAYS}d`,
    );
    await drvs('node label node1 rack=a1');
    await drvs('template create course --tenant physics --cpu 0.1 --memory 256Mi');
    await drvs('schedule create yearly balance --cron @yearly --time-zone Europe/Madrid');
    // In a later year, it would move slices during the tests.
    await drvs('schedule stop yearly');
    await drvs('alert create hot --metric drvm.cpu --above 95');
    const lists = {};
    for (const list of Object.keys(FIELDS)) lists[list] = await rowsOf(list);
    return { password, token, lists };
  });

  async function rowsOf(list: string) {
    const rows = (await drvs(list)).map((item) => FIELDS[list].map((field) => item[field]));
    expect(rows.length).toBeGreaterThan(0);
    expect(rows.flat()).not.toContain(undefined);
    return rows;
  }

  test.each(Object.keys(FIELDS))('%s has what it had', async (list) => {
    expect(await rowsOf(list)).toEqual(expect.arrayContaining(stored.lists[list]));
  });

  test('its default kind is still `mol`', async () => {
    await drvs('drvm create unnamed-kind --tenant physics --cpu 0.1 --memory 256Mi --on-demand');
    expect(await site.show('unnamed-kind')).toMatchObject({ dvos: 'mol' });
  });

  test('its passwords and tokens sign in, and its audit log verifies', async () => {
    expect((await site.stack.rest('GET', `drvms/${drvm}`, undefined, stored.token)).status).toBe(200);
    expect(
      (await site.stack.rest('POST', 'auth/login', { name: 'student', password: stored.password })).status,
    ).toBe(200);
    expect(await site.stack.drvs('audit', '--verify')).toMatchObject({ code: 0 });
  });

  labTest("the release's command line works with this API", async () => {
    const bytes = randomBytes(300_000);
    await writeFile(site.local('again'), bytes);
    site.stack.switchTo(site.checkout);
    try {
      await drvs(`cp again ${drvm}:/home/again`);
      await site.expectFile(`${drvm}:/home/again`, bytes);
      const cat = join(site.checkout, 'libs/dvos/dist/guest/cat.wasm');
      await writeFile(site.local('input'), 'one\ntwo\n');
      expect(await site.stack.drvs('run', drvm, '--stdin', 'input', cat)).toMatchObject({
        code: 0,
        stdout: 'one\ntwo\n',
      });
    } finally {
      site.stack.switchTo(ROOT);
    }
  });
}
