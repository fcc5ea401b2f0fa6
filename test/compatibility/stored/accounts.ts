// Personal accounts, and a site's account, which is a real one of this machine while the tests run.
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Member } from '../member.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const LOGIN = `drvs-r${process.pid}`;
const SIZE = '--cpu 2 --memory 512Mi --disk 1Gi --nodes node1';

/** Without the disk use, which is measured again. */
const identityOf = (account: object) =>
  Object.fromEntries(Object.entries(account).filter(([field]) => !/^(disk|used)/.test(field)));

/** Creates the DRVM `personal`. @returns the member who owns it */
export function personalAccountTests(site: StoredSite) {
  const { drvs, rest } = site;
  const [ana, beto] = ['ana', 'beto'].map((name) => new Member(site, name));
  const accounts = () => site.stack.list('drvms/personal/accounts');

  const stored = site.store('personal accounts', async () => {
    await drvs(`drvm create personal --tenant physics --owner ana --dvos linux --accounts personal ${SIZE}`);
    await rest('PUT', 'drvms/personal/shares/beto', { access: 'use' });
    const uid = Number(await ana.run('personal', 'echo private >diary; echo common >../shared/table; id -u'));
    const retiredUid = Number(await beto.run('personal', 'echo former >diary; id -u'));
    await rest('POST', 'drvms/personal/accounts/beto/reassign', { action: 'retire' });
    return { uid, retiredUid, accounts: await accounts() };
  });

  test('its accounts keep their names, uids and states', async () => {
    expect(stored.accounts).toMatchObject([{ name: 'ana' }, { state: 'retired' }]);
    expect(await accounts()).toMatchObject(stored.accounts.map(identityOf));
    expect(await ana.run('personal', 'id -u; whoami; cat diary')).toBe(`${stored.uid}\nana\nprivate\n`);
  });

  test('a new account gets an unused uid, and reads the shared files but no stored home', async () => {
    const script = `id -u; cd /home; cat shared/table; ! cat ana/diary beto.${stored.retiredUid}/diary`;
    const [uid, ...lines] = (await beto.run('personal', script)).trim().split('\n');
    const denied = expect.stringContaining('Permission denied');
    expect(Number(uid)).toBeGreaterThan(Math.max(stored.uid, stored.retiredUid));
    expect(lines).toEqual(['common', denied, denied]);
  });

  return ana;
}

/** Only for the lab. Creates the DRVM `campus`. */
export function siteAccountTests(site: StoredSite, ana: Member) {
  const { drvs } = site;
  const accounts = () => site.stack.list('drvms/campus/accounts');
  let homes: string;
  const onHost = (script: string) =>
    execFileSync('sh', ['-ec', `PATH=$PATH:/usr/sbin; ${script}`], {
      cwd: homes,
      encoding: 'utf8',
      stdio: 'pipe',
    });
  let stored: object[];
  let job: string;

  beforeAll(async () => {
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

  test("its job of a site's account goes on with that uid and its open file, and a new job has the same home", async () => {
    expect(stored).toMatchObject([{ name: LOGIN }]);
    expect(await accounts()).toMatchObject(stored.map(identityOf));
    expect(await ana.run('campus', 'whoami; cat thesis; touch stop')).toBe(`${LOGIN}\nearly\n`);
    expect(await ana.finish(job)).toBe(onHost(`id -u ${LOGIN}`).repeat(2));
    expect(onHost('stat -c %U ana/thesis; cat ana/thesis')).toBe(`${LOGIN}\nearly\nlate\n`);
  });
}
