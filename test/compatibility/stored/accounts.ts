// Personal accounts, and a site's account, which is a real one of this machine while the tests run.
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Member } from '../member.js';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

const LOGIN = `drvs-r${process.pid}`;
const SIZE = '--cpu 2 --memory 512Mi --disk 1Gi --nodes node1';

/** Creates the DRVMs `personal` and `campus`. @returns the member who owns them */
export function accountTests(site: ReleaseStack) {
  const { drvs, rest } = site;
  const [ana, beto] = ['ana', 'beto'].map((name) => new Member(site, name));
  const accounts = async () => ({
    personal: await site.stack.list('drvms/personal/accounts'),
    campus: await site.stack.list('drvms/campus/accounts'),
  });
  let homes: string;
  const onHost = (script: string) =>
    execFileSync('sh', ['-ec', `PATH=$PATH:/usr/sbin; ${script}`], {
      cwd: homes,
      encoding: 'utf8',
      stdio: 'pipe',
    });
  let stored: Awaited<ReturnType<typeof accounts>>;
  let uids: { ana: number; retired: number };
  let job: string;

  beforeAll(async () => {
    for (const member of [ana, beto]) await member.create();
    await drvs(`drvm create personal --tenant physics --owner ana --dvos linux --accounts personal ${SIZE}`);
    await rest('PUT', 'drvms/personal/shares/beto', { access: 'use' });
    uids = {
      ana: Number(await ana.run('personal', 'echo private >diary; echo common >../shared/table; id -u')),
      retired: Number(await beto.run('personal', 'echo former >diary; id -u')),
    };
    await rest('POST', 'drvms/personal/accounts/beto/reassign', { action: 'retire' });

    homes = mkdtempSync('/srv/drvs-test-homes-');
    onHost(`chmod 755 .; useradd -d $PWD/ana ${LOGIN}; install -d -m 700 -o ${LOGIN} -g ${LOGIN} ana`);
    await drvs(`user set ana --site-account ${LOGIN}`);
    await drvs(`drvm create campus --tenant physics --owner ana --accounts site ${SIZE}`);
    job = await ana.submit(
      'campus',
      'exec 3>thesis; echo early >&3; id -u; until [ -e stop ]; do sleep 0.5; done; echo late >&3; id -u',
    );
    await ana.untilPrinted(job);
    stored = await accounts();
  });
  afterAll(() => {
    if (homes) onHost(`userdel -f ${LOGIN} || :; rm -r ${homes}`);
  });

  test('its accounts keep their names, uids and states', async () => {
    expect(stored).toMatchObject({
      personal: [{ name: 'ana' }, { state: 'retired' }],
      campus: [{ name: LOGIN }],
    });
    expect(await accounts()).toMatchObject(stored);
    expect(await ana.run('personal', 'id -u; whoami; cat diary')).toBe(`${uids.ana}\nana\nprivate\n`);
  });

  test('a new account gets an unused uid, and reads the shared files but no stored home', async () => {
    const script = `id -u; cd /home; cat shared/table; ! cat ana/diary beto.${uids.retired}/diary`;
    const [uid, ...lines] = (await beto.run('personal', script)).trim().split('\n');
    const denied = expect.stringContaining('Permission denied');
    expect(Number(uid)).toBeGreaterThan(Math.max(uids.ana, uids.retired));
    expect(lines).toEqual(['common', denied, denied]);
  });

  test("its job of a site's account goes on with that uid and its open file, and a new job has the same home", async () => {
    expect(await ana.run('campus', 'whoami; cat thesis; touch stop')).toBe(`${LOGIN}\nearly\n`);
    expect(await ana.finish(job)).toBe(onHost(`id -u ${LOGIN}`).repeat(2));
    expect(onHost('stat -c %U ana/thesis; cat ana/thesis')).toBe(`${LOGIN}\nearly\nlate\n`);
  });

  return { ana };
}
