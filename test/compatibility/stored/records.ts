// Records in the database, and the release's command line.
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { ROOT } from '../../support/stack.js';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

/** Of each list, the fields that users stored. */
const STORED = {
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
export function recordTests(site: ReleaseStack, drvm: string) {
  const { drvs } = site;
  const lists = {};
  let user = null;
  let token = null;

  beforeAll(async () => {
    user = await drvs('user create student --tenant physics --role tenant-admin');
    token = await drvs('token create nightly --tenant physics --role member --expires 30d');
    await drvs('node label node1 rack=a1');
    await drvs('template create course --tenant physics --cpu 0.1 --memory 256Mi');
    await drvs('schedule create yearly balance --cron @yearly --time-zone Europe/Madrid');
    await drvs('alert create hot --metric drvm.cpu --above 95');
    for (const list of Object.keys(STORED)) lists[list] = await drvs(list);
  });

  test.each(Object.entries(STORED))('%s has what it had', async (list, fields) => {
    const stored = (items) => items.map((item) => fields.map((field) => item[field]));
    expect(lists[list].length).toBeGreaterThan(0);
    expect(stored(lists[list]).flat()).not.toContain(undefined);
    expect(stored(await drvs(list))).toEqual(expect.arrayContaining(stored(lists[list])));
  });

  test('its passwords and tokens sign in, and its audit log verifies', async () => {
    expect((await site.stack.rest('GET', `drvms/${drvm}`, undefined, token.token)).status).toBe(200);
    expect(
      (await site.stack.rest('POST', 'auth/login', { name: 'student', password: user.password })).status,
    ).toBe(200);
    expect(await site.stack.drvs('audit', '--verify')).toMatchObject({ code: 0 });
  });

  test("the release's command line works with this API", async () => {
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
