// A linux DRVM on Debian's kernel, with its pool and its software on NFS. The cases share it, in this order.
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { putFile } from '../support/drvm-files.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { ROOT, words } from '../support/stack.js';
import { expectDatabaseJobUnharmed } from './site/open-database.js';
import { exportPool, soon, startSite } from './site/site.js';

jest.setTimeout(20 * 60_000);

const PROGRAMS = ['test/vm/site/programs/*.py', 'test/e2e/programs/moves/{harness,locker}.py'];
const resources = new AsyncDisposableStack();
let site: Awaited<ReturnType<typeof startSite>>;

const drvs = (line) => site.drvs(...words(line));
const touch = (name) => putFile(site, 'lab', `/home/${name}`, '');
const task = (pid) => site.rest('GET', `drvms/lab/processes/${pid}`);
const move = (pid, to) => drvs(`migrate lab ${pid} --to ${to}`);
const bash = async (script) => (await site.drvs('run', 'lab', 'bash', '-euc', script)).stdout;

async function printed(pid) {
  const headers = { authorization: `Bearer ${site.token}` };
  const text = await (
    await fetch(`${site.url}/api/v1/drvms/lab/processes/${pid}/output`, { headers })
  ).text();
  return text
    .trim()
    .split('\n')
    .map((line) => Buffer.from(JSON.parse(line).base64 ?? '', 'base64'))
    .join('');
}

/** Returns once it has printed something. */
async function start(node, script, more = {}) {
  const { pid } = await site.rest('POST', 'drvms/lab/processes', {
    program: 'bash',
    args: ['-ec', script],
    node,
    ...more,
  });
  await soon(`${script} prints`, () => printed(pid));
  return pid;
}

async function outputOf(pid) {
  await soon(`task ${pid} ends`, () => site.rest('GET', `drvms/lab/processes/${pid}/wait`));
  return printed(pid);
}

async function doctor(check, subject) {
  const { findings } = await site.rest('POST', 'diagnosis');
  return findings.find((finding) => finding.check === check && finding.subject === subject);
}

describeWith('qemu', 'conda')('A site with NFS', () => {
  describeAsRoot('and two nodes', () => {
    beforeAll(async () => {
      site = await startSite(resources);
      await drvs('tenant create physics');
      await drvs('folder add /srv/software --tenant physics');
      await drvs(
        'drvm create lab --tenant physics --dvos linux --accounts shared --nodes node1,node2 --cpu 1.8 --memory 1600Mi --disk 2Gi',
      );
      for (const path of globSync(PROGRAMS, { cwd: ROOT }))
        await putFile(site, 'lab', `/home/${basename(path)}`, readFileSync(join(ROOT, path)));
    });
    afterAll(() => resources.disposeAsync());

    test('doctor tries CRIU and UDP, and names a mount option', async () => {
      for (const { name } of site.nodes) {
        await soon(
          `CRIU is tried on ${name}`,
          async () => (await doctor('checkpoints', name)).status !== 'warning',
        );
        expect((await doctor('checkpoints', name)).detail).toContain('saved and restored');
      }
      expect((await doctor('pool', 'node1')).remedy).toContain('lookupcache=positive');
      expect((await doctor('ports', 'node1')).detail).toBe('it reaches node2 by TCP and UDP');
      await site.nodes[1].sh(
        "nft 'table inet site { chain input { type filter hook input priority 0; udp dport 20000-29999 drop; }; }'",
      );
      const blocked = await doctor('ports', 'node1');
      await site.nodes[1].sh('nft delete table inet site');
      expect(blocked.detail).toContain('does not reach node2 by UDP');
    });

    test('traffic between the nodes is encrypted', async () => {
      expect((await drvs('drvm show lab')).stdout).toContain('encrypted by WireGuard');
      // Its messages begin with a type from 1 to 4, and those of VXLAN with 8.
      const rules = ['1-4', '8'].map((first) => `udp dport 20000-29999 @th,64,8 ${first} counter`).join('; ');
      await site.nodes[1].sh(
        `nft 'table inet site { chain input { type filter hook input priority 0; ${rules}; }; }'`,
      );
      expect(await bash('on node1 on node2 head -c 1000000 /dev/zero | wc -c')).toBe('1000000\n');
      const counted = await site.nodes[1].sh('nft list table inet site; nft delete table inet site');
      expect([...counted.matchAll(/packets (\d+)/g)].map(([, count]) => count > 0)).toEqual([true, false]);
    });

    test.each([
      ['slow', 5],
      ['fast', 5_000],
    ])('a %s writer moves by pre-copy with its memory intact, and a wait goes on', async (name, pages) => {
      const pid = await start(
        'node1',
        `perl -e 'sleep 9000; print "woken"' & python3 memory.py ${name} 16 ${pages}`,
      );
      const { bytes, rounds } = JSON.parse(
        (await drvs(`migrate lab ${pid} --to node2 --mode pre-copy --json`)).stdout,
      );
      expect({ rounds, isSentOnce: bytes < 30 * 2 ** 20 }).toEqual({
        rounds: 2,
        isSentOnce: name === 'slow',
      });
      await touch(`${name}.go`);
      expect(await outputOf(pid)).toBe('ready\nintact\n');
    });

    test.each([
      ['kept at the source', '50%'],
      ['streamed for lack of room', '70m'],
    ])('a pre-copy that is %s is repeated for the pages that the task keeps writing', async (_, room) => {
      const name = `hot${Number.parseInt(room, 10)}`;
      const pid = await start('node1', `python3 memory.py ${name} 80 6000`);
      await site.nodes[0].sh(`mount -o remount,size=${room} /dev/shm`);
      const moved = await drvs(`migrate lab ${pid} --to node2 --json`).finally(() =>
        site.nodes[0].sh('mount -o remount,size=50% /dev/shm'),
      );
      expect(JSON.parse(moved.stdout).rounds).toBe(3);
      await touch(`${name}.go`);
      expect(await outputOf(pid)).toBe('ready\nintact\n');
    });

    test('private, mapped and deleted files move, suspend and checkpoint', async () => {
      const pid = await start('node1', 'python3 files.py files', { checkpointEverySeconds: 30 });
      await move(pid, 'node2');
      await move(pid, 'node1');
      const movedAt = Date.now();
      await soon(
        'it has a checkpoint',
        async () => Date.parse((await task(pid)).checkpoints.lastAt) > movedAt,
      );
      await drvs('drvm suspend lab');
      await drvs('drvm resume lab');
      await touch('files/go');
      expect(await outputOf(pid)).toBe('ready\nONetwo\nONetwo\ngo plain\n');
    });

    test('a writable folder must be on the server, and a move keeps what a task wrote there and in /tmp', async () => {
      for (const node of site.nodes) await node.sh('mkdir -m 1777 /opt/local');
      const add = (path) => drvs(`folder add ${path} --writable --tenant physics`);
      await expect(add('/opt/local')).rejects.toThrow("/opt/local is on a node's own disk");
      await add('/scratch');
      const script = `exec 3>/scratch/result; echo one >&3; touch -d @1.5 /tmp/stamp; echo ready
        until ls | grep -q scratch.go; do sleep 2; done; echo two >&3; cat /scratch/result; stat -c %.1Y /tmp/stamp`;
      const pid = await start('node1', script);
      await move(pid, 'node2');
      await touch('scratch.go');
      expect(await outputOf(pid)).toBe('ready\none\ntwo\n1.5\n');
    });

    test.each(['flock', 'lockf'])(
      '%s excludes a task on the other node while its holder moves',
      async (kind) => {
        const holder = await start('node1', `python3 locker.py ${kind} holder ${kind}`);
        await soon('it has the lock', async () => (await printed(holder)).includes('read'));
        const waiter = await start('node2', `python3 locker.py ${kind} waiter ${kind}`);
        await move(holder, 'node2');
        await move(holder, 'node1');
        await touch(`${kind}/go`);
        expect([await outputOf(holder), await outputOf(waiter)]).toEqual([
          'locking\nread 0\n',
          'locking\nread 1\n',
        ]);
      },
    );

    test('the source restores a lock holder from its pre-copy when the target fails', async () => {
      const holder = await start('node1', 'python3 locker.py lockf holder reverted');
      await soon('it has the lock', async () => (await printed(holder)).includes('read'));
      const runc = '/usr/lib/drvs/programs/runc/bin/runc';
      await site.nodes[1].sh(`chmod a-x ${runc}`);
      const refusal = await drvs(`migrate lab ${holder} --to node2 --mode pre-copy`).catch((error) => error);
      await site.nodes[1].sh(`chmod a+x ${runc}`);
      expect(refusal.stderr).toMatch(/cannot restore.*keeps running on node1/s);
      await touch('reverted/go');
      expect(await outputOf(holder)).toBe('locking\nread 0\n');
    });

    // Not by a move, which under emulation can take longer than the cache lasts.
    test.each([
      ['restore', '$(ls /var/lib/drvs/programs/*/drvs-revalidate | head -n 1) /mnt/pool'],
      ['fence', 'true <.'],
    ])('what the %s does makes a node find a file that it remembers as missing', async (name, revalidate) => {
      const inFolder = (script) => site.nodes[1].sh(`cd /mnt/pool/${name}; ${script}`);
      const look = 'test -e new && echo found || echo missing';
      await site.server.sh(`mkdir /export/pool/${name}`);
      await inFolder(look);
      await site.server.sh(`touch /export/pool/${name}/new`);
      expect(await inFolder(`${look}; ${revalidate}; ${look}`)).toBe('missing\nfound\n');
    });

    test('programs size themselves for the slice, and matplotlib and TeX work', async () => {
      const script = String.raw`nproc; free -m | awk '/^Mem/ { print $2 }'
        Rscript --default-packages=base -e 'cat(parallel::detectCores(), fill = TRUE)'
        java -XX:+PrintFlagsFinal -version 2>&1 | awk '$2 == "MaxHeapSize" { print $4 / 2^20 }'
        python3 -c 'import matplotlib.pyplot as p; p.plot([1, 2]); p.savefig("plot.png")'
        pdflatex -jobname article '\documentclass{article}\usepackage{graphicx}\begin{document}\includegraphics{plot}\end{document}' >/dev/null
        head -c 4 article.pdf`;
      expect(await bash(script)).toBe('1\n640\n1\n160\n%PDF');
    });

    test('a job is held to its memory, and another moves before it runs MPI from a module', async () => {
      const submit = (text) =>
        site.rest('POST', 'drvms/lab/jobs', { script: `#!/bin/bash\n#SBATCH ${text}\n` });
      const output = async ({ id }) => (await site.rest('GET', `drvms/lab/jobs/${id}/output`)).text;
      const show = ({ id }) => site.rest('GET', `drvms/lab/jobs/${id}`);
      const greedy = await submit(`--mem=30\npython3 -c 'b"x" * (80 << 20)'`);
      const mpi = await submit(`-N 2 --mem=150
        echo ready; until ls | grep -q job.go; do sleep 2; done
        module load openmpi; srun --mpi=pmix mpi-squares 1 10`);
      await soon('it runs', async () => (await output(mpi)) !== '');
      const [pid] = (await show(mpi)).pids;
      await move(pid, (await task(pid)).node === 'node1' ? 'node2' : 'node1');
      await touch('job.go');
      await soon('it ends', async () => (await show(mpi)).endedAt);
      expect(await output(mpi)).toMatch(/^ready\nrunning on 2 ranks\nnumbers 10 sum 285 /);
      expect(await show(greedy)).toMatchObject({ state: 'OUT_OF_MEMORY' });
    });

    test('an MPI program from a module and two writers of one database finish through a drain of each node', async () => {
      await touch('mpi.hold');
      const mpi = await start('node1', 'module load openmpi; mpirun mpi-squares 1 1000 mpi.hold');
      expect(await printed(mpi)).toBe('running on 2 ranks\n');
      const nodesInUse = async () =>
        new Set((await site.rest('GET', 'drvms/lab/processes')).items.map(({ node }) => node));
      expect((await nodesInUse()).size).toBe(2);
      const writers = await Promise.all(
        site.nodes.map(({ name }) => start(name, `python3 writer.py ${name}`)),
      );
      for (const { name } of site.nodes) {
        await drvs(`node drain ${name}`);
        expect(await nodesInUse()).not.toContain(name);
        await drvs(`node restore ${name}`);
      }
      await bash('rm mpi.hold; touch writers.end');
      for (const pid of writers) expect(await outputOf(pid)).toBe('ready\nok\n');
      const [n, sum] = /numbers (\d+) sum (\d+)/
        .exec(await outputOf(mpi))
        .slice(1)
        .map(BigInt);
      expect(sum).toBe(BigInt.asUintN(64, ((n - 1n) * n * (2n * n - 1n)) / 6n));
    });

    test('a job keeps its open database and its copy whole through a drain to another device number and a suspension', () =>
      expectDatabaseJobUnharmed(site, {
        mount: '/mnt/pool',
        journal: 'wal',
        submit: async (script) =>
          (
            await site.rest('POST', 'drvms/lab/jobs', {
              script: `#!/bin/bash\n#SBATCH --mem=100\n${script}\n`,
            })
          ).id,
        outputOf: async (id) => (await site.rest('GET', `drvms/lab/jobs/${id}/output`)).text,
        touch,
      }));

    test('a task keeps its lock while the server is away, and a move is refused meanwhile', async () => {
      const holder = await start(null, 'python3 locker.py lockf holder outage');
      await soon('it has the lock', async () => (await printed(holder)).includes('read'));
      const other = (await task(holder)).node === 'node1' ? 'node2' : 'node1';
      await site.server.sh('systemctl stop nfs-server');
      const refusal = await move(holder, other).catch((error) => error);
      await site.server.sh('systemctl start nfs-server');
      expect(refusal.stderr).toContain('not responding');
      await soon('the pool is back', () => touch('outage/go'));
      expect(await outputOf(holder)).toBe('locking\nread 0\n');
    });

    test('a stop leaves nothing mounted, and doctor names root_squash', async () => {
      await drvs('drvm stop lab');
      for (const node of site.nodes) expect(await node.sh('cat /proc/mounts')).not.toContain('/run/drvs');
      await site.server.sh(exportPool('root_squash'));
      expect(await doctor('pool', 'node1')).toMatchObject({
        status: 'failed',
        remedy: expect.stringContaining('no_root_squash'),
      });
    });
  });
});
