// Runs inside the guest of automount.mjs.
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const built = (path) => import(`../../libs/dvos/dist/${path}.js`);
const { hostMounts } = await built('host/mount-table');
const { hostsOfWritableFolders, requireSiteFolder, siteMountOf } = await built('host/site-folders');
const { SiteAccounts } = await built('linux/host/site-accounts');
const { SliceMounts } = await built('linux/host/slice-mounts');

const sh = (script) => execFileSync('sh', ['-ec', script], { encoding: 'utf8' }).trim();
const serverOfBoundHome = () =>
  sh('setpriv --reuid ana --regid ana --clear-groups cat /run/slice/home-ana/server');

async function untilExpired() {
  for (let tries = 0; hostMounts().some(({ path }) => path.startsWith('/home/ad/')); tries++) {
    if (tries === 120) throw new Error('the automounter keeps its mounts');
    await sleep(500);
  }
}

console.log('an account is resolved while its home is not mounted');
const spec = { linux: { number: 1, siteAccounts: ['ana'] } };
const account = await new SiteAccounts({ spec, node: { privateFolders: ['/srv/pool'] } }).resolve('ana');
equal(account.realHome, '/home/ad/ana');

console.log('the target of a move binds a home that is not mounted, and keeps it past its expiry');
await untilExpired();
mkdirSync('/srv/pool/home/ana', { recursive: true });
const mounts = new SliceMounts({ mounts: '/run/slice' }, []);
await mounts.ensureHome('/srv/pool', account);
await untilExpired();
equal(serverOfBoundHome(), 'old');

console.log('a move sees the file system of an expired mount');
equal((await siteMountOf(account.realHome)).type, 'nfs4');
deepEqual(await hostsOfWritableFolders(['/home/ad/ana:rw', '/home/ad/local:rw']), {
  '/home/ad/ana': '',
  '/home/ad/local': hostname(),
});

console.log('a folder in the map can be a site folder, and the map cannot');
await untilExpired();
await requireSiteFolder('/home/ad/local', []);
await rejects(requireSiteFolder('/home/ad', []), /automounter/);

console.log('a new task follows a changed map');
sh('sed -i s/old/new/ /etc/auto.ad; systemctl restart autofs');
await new SiteAccounts({ spec, node: { privateFolders: ['/srv/pool'] } }).resolve('ana');
await mounts.ensureHome('/srv/pool', account);
equal(serverOfBoundHome(), 'new');
await mounts.remove();
