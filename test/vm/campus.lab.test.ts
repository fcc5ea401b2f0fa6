// A department that leaves Slurm: passwords in slapd, and homes on an NFS server that squashes root. The cases share one DRVM.

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { PROVE_LIMIT, SET_LIMIT } from '../../libs/dvos/src/host/pool/quotas.js';
import { expectApplicationMoves } from '../support/applications.js';
import { startDirectory } from '../support/directory-server.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { busyboxSif } from '../support/sif.js';
import { words } from '../support/stack.js';
import { addApplications } from './site/disk.js';
import { expectDatabaseJobUnharmed } from './site/open-database.js';
import { soon, startSite } from './site/site.js';

jest.setTimeout(20 * 60_000);

const resources = new AsyncDisposableStack();
const sessions = {};
let site: Awaited<ReturnType<typeof startSite>>;

const drvs = (line) => site.drvs(...words(line));

async function as(user, method, path, body?, type = 'application/json') {
  const response = await fetch(`${site.url}/api/v1/${path}`, {
    method,
    headers: { ...sessions[user], ...(body && { 'content-type': type }) },
    body: type === 'application/json' ? JSON.stringify(body) : body,
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  return response;
}

async function signIn(name) {
  const response = await as(name, 'POST', 'auth/login', { name, password: name + name });
  sessions[name] = {
    cookie: response.headers.get('set-cookie').split(';')[0],
    'x-csrf-token': (await response.json()).csrfToken,
  };
}

const submit = async (user, script) =>
  (
    await (
      await as(user, 'POST', 'drvms/lab/jobs', { script: `#!/bin/bash\n#SBATCH --mem=100\n${script}\n` })
    ).json()
  ).id;
const outputOf = async (user, id) =>
  (await (await as(user, 'GET', `drvms/lab/jobs/${id}/output`)).json()).text;
const tasks = async () => (await site.rest('GET', 'drvms/lab/processes')).items;

async function resultOf(user, id) {
  await soon(`job ${id} ends`, async () => (await site.rest('GET', `drvms/lab/jobs/${id}`)).endedAt);
  return outputOf(user, id);
}

describeWith(
  'qemu',
  'conda',
  'chromium',
  'slapd',
  'squashfs',
  'busybox',
)('A campus with LDAP and NFS homes', () => {
  describeAsRoot('and two nodes', () => {
    beforeAll(async () => {
      const directory = resources.adopt(await startDirectory({ physics: ['ana', 'beto'] }), (server) =>
        server.stop(),
      );
      await addApplications();
      site = await startSite(resources);
      await site.server.sh(`mkdir /export/homes; cd /export/homes; install -d -m 700 -o 1000 -g 1000 ana; install -d -m 700 -o 70002 -g 70002 beto
        seq 1000 >ana/input; chown 70002:70100 ana/input; chmod 640 ana/input
        echo '/export/homes 10.0.2.0/24(rw,sync,no_subtree_check,fsid=4,root_squash)' >>/etc/exports; exportfs -r`);
      await Promise.all(
        site.nodes.map((node) =>
          node.sh(`mount --mkdir ${site.server.address}:/export/homes /home/physics; groupadd -g 70100 optics
        useradd -u 1000 -G optics -d /home/physics/ana ana; groupadd -g 70002 beto; useradd -u 70002 -g beto -G optics -d /home/physics/beto beto`),
        ),
      );
      await drvs('tenant create physics');
      const groups = [{ group: 'physics', role: 'member', tenant: 'physics' }];
      await site.rest('PUT', 'settings/signIn.directory', {
        value: { ...directory.setting, groups, givesSiteAccounts: true },
      });
      await drvs(
        'drvm create lab --tenant physics --accounts site --nodes node1,node2 --cpu 1.8 --memory 1600Mi --disk 2Gi',
      );
      for (const name of ['ana', 'beto']) await signIn(name);
    });
    afterAll(() => resources.disposeAsync());

    test('a container job from an existing home gives the right result through a drain, in files of its person', async () => {
      await as(
        'ana',
        'PUT',
        'drvms/lab/files/content?path=/home/ana/tool.sif',
        busyboxSif('one'),
        'application/octet-stream',
      );
      const inside = `exec 3<input 4>result 5<>gone; rm gone; echo ready; until ls | grep -q go$; do sleep 2; done; awk "{ sum += \\$1 } END { print sum }" <&3 >&4; echo kept >&5; cat /proc/self/fd/5`;
      const id = await submit(
        'ana',
        `cd /home/physics/ana; umask 077; cp /bin/bash shell; ./shell -c "$(cat <<'END'\napptainer exec tool.sif sh -c '${inside}'; cat result\nEND\n)"`,
      );
      await soon('it runs', async () => (await outputOf('ana', id)) !== '');
      expect(await outputOf('ana', id)).toBe('ready\n');
      const [{ node }] = await tasks();
      await drvs(`node drain ${node}`);
      expect((await tasks()).map((task) => task.node === node)).toEqual([false]);
      await as('ana', 'PUT', 'drvms/lab/files/content?path=/home/ana/go', 'now', 'application/octet-stream');
      expect(await resultOf('ana', id)).toBe('ready\nkept\n500500\n');
      expect(
        await site.server.sh(
          `cd /export/homes/ana; stat -c '%n %u %g' result tool.sif slurm-*; ls -A | grep -c drvs- || :`,
        ),
      ).toBe(`result 1000 1000\ntool.sif 1000 1000\nslurm-${id}.out 1000 1000\n0\n`);
      await drvs(`node restore ${node}`);
    });

    test('a job keeps its open database and its copy whole through a drain to another device number and a suspension', () =>
      expectDatabaseJobUnharmed(site, {
        mount: '/home/physics',
        // WAL mode always holds a lock, and a lock in a home of the site pins its task.
        journal: 'delete',
        submit: (script) => submit('ana', script),
        outputOf: (id) => outputOf('ana', id),
        touch: (path) => site.server.sh(`touch /export/homes/ana/${path}`),
      }));

    // An emulated node is too slow for VS Code, so test/e2e/people/site-accounts.ts moves that.
    test('JupyterLab moves while its person works in an NFS home', async () => {
      await site.server.sh('mv /export/applications/jupyterlab /export/pool/applications/');
      await expectApplicationMoves('jupyterlab', {
        rest: async (method, path, body) =>
          JSON.parse((await (await as('beto', method, `drvms/lab/${path}`, body)).text()) || 'null'),
        migrate: (pid, to) => drvs(`migrate lab ${pid} --to ${to}`),
        timeoutMs: 600_000,
      });
    });

    test('a person removes a private folder, and another cannot read their home', async () => {
      await site.server.sh('cd /export/homes/ana; install -d -m 700 -o 1000 old old/deep');
      await as('ana', 'DELETE', 'drvms/lab/files?path=/home/ana/old&recursive=true');
      expect(await site.server.sh('ls /export/homes/ana')).not.toContain('old');
      expect(await resultOf('beto', await submit('beto', 'id -u; cat /home/physics/ana/input'))).toMatch(
        /^70002\n.*Permission denied/,
      );
    });

    test('a save keeps the ACL that the server has, and spares a colleague’s read-only file', async () => {
      const save = (user, path) =>
        as(user, 'PUT', `drvms/lab/files/content?path=${path}`, 'new', 'application/octet-stream');
      const onServer = (code) => site.server.sh(`cd /export/homes/ana; python3 -c "import os; ${code}"`);
      // user::rw-, user:70002:r--, group::---, mask::r--, other::---
      const acl = '0200000001000600ffffffff020004007211010004000000ffffffff10000400ffffffff20000000ffffffff';
      await site.server.sh('install -m 600 -o 1000 -g 70100 /etc/passwd /export/homes/ana/marks');
      await onServer(`os.setxattr('marks', 'system.posix_acl_access', bytes.fromhex('${acl}'))`);
      await save('ana', '/home/ana/marks');
      expect(
        await onServer(
          `print(open('marks').read(), os.stat('marks').st_gid, os.getxattr('marks', 'system.posix_acl_access').hex())`,
        ),
      ).toBe(`new 70100 ${acl}\n`);
      await save('ana', '/home/shared/notes');
      await expect(save('beto', '/home/shared/notes')).rejects.toThrow('does not permit');
    });

    test('cgroup v2 leaves a colleague memory and processes', async () => {
      const fill = `$| = 1; for (1 .. 40) { pipe R, W; fork or do { vec($x, 32 << 20, 8) = 1; close W; sleep; };
        close W; <R>; last if waitpid(-1, 1) > 0 } open F, ">signal"; print F $?; close F; sleep`;
      const request = { program: 'perl', args: ['-e', fill], node: 'node1' };
      const { pid } = await (await as('ana', 'POST', 'drvms/lab/processes', request)).json();
      expect(
        await soon('it is full', () => site.server.sh('cat /export/homes/ana/signal 2>/dev/null || :')),
      ).toBe('9');
      expect(await resultOf('beto', await submit('beto', '#SBATCH -w node1\necho room'))).toBe('room\n');
      const limits = await site.nodes[0].sh(
        `cd "$(find /sys/fs/cgroup -path '*/outside/${pid}')/../.."; cat pids.max ../pids.max outside/memory.max ../memory.max`,
      );
      const [pids, allPids, bytes, allBytes] = limits.split('\n').map(Number);
      for (const share of [pids / allPids, bytes / allBytes]) expect(share).toBeCloseTo(0.8, 1);
      await drvs(`kill lab ${pid}`);
    });

    test('an endless writer stops at the limit while others work', async () => {
      const other = await submit('beto', 'echo ready; until ls | grep -q go$; do sleep 2; done; echo done');
      await soon('it runs', () => outputOf('beto', other));
      const script =
        'cd /home/shared; touch ballast; until [ -s ballast ]; do sleep 1; done; cat /dev/zero >endless';
      const { pid } = await (
        await as('ana', 'POST', 'drvms/lab/processes', { program: 'bash', args: ['-c', script] })
      ).json();
      await site.server.sh(
        'until ls /export/pool/drvms/*/home/shared/ballast; do sleep 1; done 2>&1; fallocate -l 2020M /export/pool/drvms/*/home/shared/ballast',
      );
      await soon('its owner is told', async () =>
        (await site.rest('GET', 'events?order=newest')).items.some(
          ({ data, text }) => data?.pid === pid && text.includes('was stopped because'),
        ),
      );
      await site.server.sh('touch /export/homes/beto/go');
      expect(await resultOf('beto', other)).toBe('ready\ndone\n');
      expect(
        Number(await site.server.sh('stat -c %s /export/pool/drvms/*/home/shared/endless')) / 2 ** 20,
      ).toBeLessThan(600);
    });

    test('a project quota of ext4 is proven, and then holds for files that were there before', async () => {
      const inPool = (script, ...args) =>
        site.server.sh(`cd /mnt/ext4; sh -c "$(echo ${btoa(script)} | base64 -d)" sh . '' ${args.join(' ')}`);
      await site.server.sh(`truncate -s 200M /ext4.img; mkfs.ext4 -q -O quota,project /ext4.img; mount --mkdir -o prjquota /ext4.img /mnt/ext4
        cd /mnt/ext4; mkdir -p trash home/deep; ln -s deep home/link; head -c 10M /dev/zero >home/deep/old; chown -R 5000 home`);
      expect([await inPool(PROVE_LIMIT, 4000), await inPool(SET_LIMIT, 'home', 16 * 2 ** 20, 5000)]).toEqual([
        'a project quota\n',
        'a project quota\n',
      ]);
      const writing = site.server.sh('setpriv --reuid 5000 fallocate -l 10M /mnt/ext4/home/deep/new');
      await expect(writing).rejects.toThrow('quota exceeded');
    });
  });
});
