import { randomBytes } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { runCommand } from '../../apps/cli/src/testing/command-line.js';
import { program } from '../../libs/dvos/src/host/programs.js';
import { fetchCriu } from '../../libs/dvos/src/linux/host/checkpoint/criu-programs.js';
import { type Host, MooseFs } from '../support/moosefs.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { Site } from '../support/site.js';
import { eventually, ROOT } from '../support/stack.js';

jest.setTimeout(600_000);
const soon = (what, condition) => eventually(what, condition, 300_000);

describeAsRoot('A storage pool', () => {
  describeWith(
    'moosefs',
    'restic',
    'cc',
  )('on MooseFS, with one mount and one network namespace per node', () => {
    let site: Site;
    let mfs: MooseFs;
    let node1: Host;
    let node2: Host;
    let pool: string;
    let folder: string;

    const attempt = async (...words: string[]) => {
      const { code, stdout, stderr } = await runCommand(words, {
        DRVS_URL: site.api.url,
        DRVS_TOKEN: site.token,
      });
      return { code, stdout: String(stdout), stderr };
    };
    async function drvs(...words: string[]) {
      const { code, stdout, stderr } = await attempt(...words);
      if (code !== 0) throw new Error(`drvs ${words.join(' ')} exited with ${code}: ${stderr}`);
      return stdout;
    }
    const sh = (node: string, script: string, drvm = 'lab') =>
      drvs('run', '--node', node, drvm, 'sh', '-ec', script);
    const read = (path: string) => site.rest<string>('GET', `drvms/lab/files/content?path=${path}`);
    const write = (path: string, text: string) =>
      site.rest('PUT', `drvms/lab/files/content?path=${path}`, text);
    const hasPool = async (node: string) =>
      (await site.rest('GET', `nodes/${node}`)).traits.some((trait) => trait.startsWith('pool:'));
    const untilPools = (expected: boolean[]) =>
      soon(
        `nodes with a pool: ${expected}`,
        async () => `${await Promise.all(['node1', 'node2'].map(hasPool))}` === `${expected}`,
      );
    const untilDetail = (text: string) =>
      soon(`lab reports "${text}"`, async () => {
        const { state, detail } = await site.drvm('lab');
        return state !== 'running' && detail.includes(text);
      });
    async function untilRunning() {
      await untilPools([true, true]);
      await soon('lab runs', async () => (await site.drvm('lab')).state === 'running');
    }

    beforeAll(async () => {
      // The nodes have no route to a registry.
      await Promise.all([program('runc'), program('ip'), program('nft'), fetchCriu()]);
      site = await Site.start();
      mfs = new MooseFs(site.folder);
      pool = mfs.mountPoint;
      await mfs.start();
      [node1, node2] = await Promise.all([mfs.client(), mfs.client()]);
      await node1.sh(`${process.execPath} ${join(ROOT, 'apps/node-agent/dist/main.js')} init-pool ${pool}`);
      const DRVS_API_URL = await mfs.forward(site.api.url);
      await Promise.all(
        Object.entries({ node1, node2 }).map(([name, { address, enter }]) =>
          site.startNode(name, { DRVS_API_URL, DRVS_HOST: address, DRVS_POOL: pool }, enter),
        ),
      );
      await untilPools([true, true]);
      // The first is the primary, which must keep its pool.
      const create =
        'drvm create lab --tenant physics --dvos linux --nodes node1,node2 --cpu 1 --memory 1Gi --disk 2Gi';
      expect((await site.drvs(create)).stderr).toContain('MooseFS, which cannot keep personal homes private');
      await site.succeed(`${create} --accounts shared`);
      folder = join(pool, 'drvms', (await site.drvm('lab')).id);
      await write('/home/thesis', 'chapter 1\n');
    });

    afterAll(async () => {
      // First, as that unblocks whatever waits for a mount.
      await mfs?.stop();
      await site?.stop();
    });

    test('tasks on both nodes and `cp` share /home, within a quota that follows a resize', async () => {
      const local = join(site.folder, 'local');
      await mkdir(join(local, 'sub'), { recursive: true });
      await writeFile(join(local, 'sub/large'), randomBytes(3_000_000), { mode: 0o444 });
      await drvs('cp', '-r', local, 'lab:/home/copy');
      await sh('node1', 'cp copy/sub/large second');
      expect(await sh('node2', 'cmp second copy/sub/large; cat thesis')).toBe('chapter 1\n');
      await drvs('cp', 'lab:/home/second', join(local, 'back'));
      expect((await readFile(join(local, 'back'))).equals(await readFile(join(local, 'sub/large')))).toBe(
        true,
      );
      expect(await sh('node2', 'truncate -s 3G over 2>&1 || rm over')).toContain('Disk quota exceeded');
      await expect(
        site.rest('POST', 'drvms/lab/files/rename', { from: '/home/thesis', to: '/etc/thesis' }),
      ).rejects.toThrow('outside /home');
      await drvs('drvm', 'resize', 'lab', 'disk=4Gi');
      await soon('the quota grows', async () =>
        (await drvs('drvm', 'show', 'lab')).includes('directory quota (4 GiB)'),
      );
      await sh('node2', 'truncate -s 3G over; rm over');
    });

    test('a task moves to the other mount with a file open, and loses no line', async () => {
      const script =
        'umask 077; exec 3>lines; n=0; until [ -e stop ]; do n=$((n+1)); echo $n >&3; sleep 0.1; done; echo $n >count';
      const request = { program: 'sh', args: ['-c', script], node: 'node1' };
      const { pid } = await site.rest('POST', 'drvms/lab/processes', request);
      const untilLonger = (than: string) =>
        soon('it writes', async () => (await read('/home/lines')).length > than.length);
      await untilLonger('');
      // Without the flag, the server checks permissions as NFS does.
      await node1.sh(`mfsdeleattr -r -f noowner ${folder}/home`);
      await drvs('migrate', 'lab', String(pid), '--to', 'node2');
      await node1.sh(`mfsseteattr -r -f noowner ${folder}/home`);
      await untilLonger(await read('/home/lines'));
      expect(
        await sh(
          'node2',
          'touch stop; until [ -s count ]; do sleep 0.1; done; seq $(cat count) | diff - lines',
        ),
      ).toBe('');
    });

    test('a task stays while it holds a lock, or shares memory with a neighbour', async () => {
      const start = async (name: string, code: string) => {
        const script = `import fcntl, mmap, os, time\nfile = open('shared', 'r+b')\n${code}\nopen('${name}', 'w').close()
while not os.path.exists('shared.end'): time.sleep(0.1)`;
        const request = { program: '/usr/bin/python3', args: ['-c', script], node: 'node1' };
        const { pid } = await site.rest('POST', 'drvms/lab/processes', request);
        await soon(`${name} is set up`, async () => (await read(`/home/${name}`)) === '');
        return String(pid);
      };
      const refusalOf = async (pid: string) => (await attempt('migrate', 'lab', pid, '--to', 'node2')).stderr;
      await write('/home/shared', 'data');
      for (const kind of ['flock', 'lockf']) {
        const pid = await start(kind, `fcntl.${kind}(file, fcntl.LOCK_EX)`);
        expect(await refusalOf(pid)).toContain('/home/shared is locked');
        await drvs('kill', 'lab', pid);
        await site.rest('GET', `drvms/lab/processes/${pid}/wait`);
      }
      const map = 'memory = mmap.mmap(file.fileno(), 0)';
      const [pid] = await Promise.all([start('mapper1', map), start('mapper2', map)]);
      expect(await refusalOf(pid)).toContain('shares memory with another task through /home/shared');
      await write('/home/shared.end', '');
    });

    test('a backup restores in place and as another DRVM, whose deletion removes only its own folder', async () => {
      await sh(
        'node1',
        `mkdir closed; echo a >closed/"$(printf 'caf\\351')"; ln thesis closed/link; mkfifo fifo
        chmod 0 closed/caf* closed`,
      );
      const { stdout, stderr } = await attempt('backup', 'create', 'lab');
      expect(stderr).toContain('warning: /home/fifo is a FIFO');
      const check =
        'stat -c %a closed; chmod 700 closed; stat -c "%a %u" closed/caf*; stat -c %h thesis; cat thesis';
      const expected = '0\n0 1000\n2\nchapter 1\n';
      expect(await sh('node2', `${check}; rm thesis; touch later`)).toBe(expected);
      const { undo } = JSON.parse(await drvs('backup', 'restore', stdout.trim(), '--yes', '--json'));
      expect(await sh('node2', `${check}; [ ! -e later ]`)).toBe(expected);
      expect(await site.rest('GET', `backups/${undo.backup}`)).toMatchObject({ replacedBy: stdout.trim() });
      await drvs('backup', 'restore', stdout.trim(), ...'--as twin --nodes node1 --cpu 0.5'.split(' '));
      expect(await sh('node1', `${check}; cmp second copy/sub/large`, 'twin')).toBe(expected);
      await drvs('drvm', 'delete', 'twin', '--yes');
      await soon('its files are gone', async () => (await node1.sh(`ls -A ${pool}/trash`)) === '');
      expect(await node1.sh(`ls -d ${pool}/drvms/*`)).toBe(`${folder}\n`);
    });

    test('a hung pool is reported and refused, while nodes and tasks stay up, and work resumes with it', async () => {
      const isAlive = await site.sleeper('lab', 'node2');
      // Its unread input keeps a file of the pool open in the supervisor.
      const reader = await site.rest('POST', 'drvms/lab/processes', {
        program: 'sh',
        args: ['-c', 'until [ -e resumed ]; do sleep 1; done; cmp - second'],
        stdinPath: '/home/second',
      });
      mfs.hang();
      try {
        const message = `the storage pool ${pool} is not responding`;
        const early = Array.from({ length: 8 }, () => read('/home/uncached').catch(String));
        await untilDetail(message);
        await untilPools([false, false]);
        for (const outcome of await Promise.all(early)) expect(outcome).toContain('Timeout');
        await expect(read('/home/thesis')).rejects.toThrow(message);
        expect((await attempt('run', 'lab', 'true')).stderr).toContain(message);
        await site.untilHeard(['node1', 'node2']);
        expect(await isAlive()).toBe(true);
      } finally {
        mfs.resume();
      }
      await untilRunning();
      expect(await sh('node2', 'cat thesis; touch resumed')).toBe('chapter 1\n');
      expect(await site.rest('GET', `drvms/lab/processes/${reader.pid}/wait`)).toMatchObject({ exitCode: 0 });
      const { items } = await site.rest('GET', 'events?order=newest&limit=30');
      // The events say why a task has ended.
      expect((await isAlive()) || items.map(({ text }) => text)).toBe(true);
    });

    test('a node without the pool, or with another or a copy, takes no tasks and writes nothing there', async () => {
      await mfs.unmount(node2);
      await untilDetail(`${pool} is not a storage pool`);
      await untilPools([true, false]);
      expect(await drvs('node', 'show', 'node2')).toContain('Mount the pool there');
      expect(await node2.sh(`ls -A ${pool}`)).toBe('');

      const agent = `${process.execPath} ${join(ROOT, 'apps/node-agent/dist/main.js')}`;
      await node2.sh(`mount -t tmpfs tmpfs ${pool}; ${agent} init-pool ${pool}`);
      await untilDetail('has no folder');
      expect(await node2.sh(`ls -A ${pool}/drvms`)).toBe('');

      const copy = join(site.folder, 'copy');
      await node1.sh(`mkdir -p ${copy}${folder.slice(pool.length)}/home; cp ${pool}/drvs-pool.json ${copy}`);
      await node2.sh(`umount --lazy ${pool}; mount --bind ${copy} ${pool}`);
      await untilDetail('node2 does not share the storage pool');
      expect((await attempt('run', '--node', 'node2', 'lab', 'true')).code).not.toBe(0);
      expect(await sh('node1', 'cat thesis')).toBe('chapter 1\n');

      await node2.sh(`umount --lazy ${pool}; rm -r ${copy}`);
      await mfs.mount(node2);
      await untilRunning();
      expect(await sh('node2', 'cat thesis')).toBe('chapter 1\n');
    });

    test('a DRVM whose folder is gone starts empty only with --fresh', async () => {
      await drvs('drvm', 'stop', 'lab');
      await node1.sh(`mv ${folder} ${pool}/aside`);
      const { stderr } = await attempt('drvm', 'start', 'lab');
      expect(stderr).toMatch(/has no folder[\s\S]*--fresh/);
      expect(stderr).not.toContain('--accept-stale');
      await drvs('drvm', 'start', 'lab', '--fresh');
      expect(await sh('node2', 'ls')).toBe('');
    });
  });
});
