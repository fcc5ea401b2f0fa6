import { execFileSync } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { attempt, rest, run, SLOW_MS, stack, tokens } from '../interactive/site.js';
import {
  cli,
  drvs,
  ended,
  gate,
  move,
  open,
  outputOf,
  printed,
  sh,
  start,
  submit,
  taskOf,
  until,
  untilJob,
  untilOutput,
} from './lab.js';

jest.setTimeout(SLOW_MS);

const untilState = (state) => until(state, async () => (await rest('GET', 'drvms/lab')).state === state);
const untilStopped = (pid, reason) =>
  until('its owner is told', async () =>
    (await stack.list('events?order=newest')).some(
      ({ data, text }) => data?.pid === pid && text.includes(`was stopped because ${reason}`),
    ),
  );

const MIB = 2 ** 20;
const WRITE_MIB = 'do head -c 1M /dev/zero; sleep 0.05; done';
const slowly = (mib) => `for part in $(seq ${mib}); ${WRITE_MIB}`;
const endlessUntil = (name) => `until [ -e /home/shared/${name}.open ]; ${WRITE_MIB}`;
const accountOf = async (name) => (await stack.list('drvms/lab/accounts')).find((each) => each.name === name);

/** Enlarges a person's file from outside, which is quicker than writing it. */
async function enlarge(path, size) {
  const file = `${stack.data}/pool/drvms/${(await rest('GET', 'drvms/lab')).id}/home/${path}`;
  await until(`${path} exists`, async () => existsSync(file));
  execFileSync('fallocate', ['-l', size, file]);
}

async function save(user, body) {
  const response = await fetch(`${stack.url}/api/v1/drvms/lab/files/content?path=/home/${user}/saved`, {
    method: 'PUT',
    headers: { authorization: `Bearer ${tokens[user]}`, 'content-type': 'application/octet-stream' },
    body,
  });
  return response.json();
}

export function diskTests() {
  test('scratch has a hard size, is no memory, and follows its job through a move and a suspension', async () => {
    const describe = 'stat -c %i $TMPDIR/big; md5sum <$TMPDIR/big';
    const id = await submit(
      'ana',
      '--mem=60 --tmp=150M',
      `exec 3>$TMPDIR/open; head -c 100M /dev/urandom >$TMPDIR/big; ${describe}; ${gate('scratch')}
       echo kept >&3; ${describe}; cat $TMPDIR/open; head -c 100M /dev/zero >$TMPDIR/more; true`,
    );
    await untilOutput('ana', id, / -\n/);
    const before = await outputOf('ana', id);
    await move(await taskOf(id));
    await drvs('drvm suspend lab');
    await drvs('drvm resume lab');
    await open('scratch');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toMatch(new RegExp(`^${before}${before}kept\n.*No space left`));
    await until(
      'no image is left',
      async () => globSync(`${stack.data}/{nodes/*,pool/drvms/*}/scratch/*`).length === 0,
    );
  });

  test('fallocate takes no space in a pool without quotas, and posix_fallocate and cp write instead', async () => {
    const script = `fallocate -l 6G one; fallocate --posix -l 3M two; cp --sparse=never two three
      du -m one; du -m --apparent-size two three; rm -f one two three`;
    expect(await sh('ana', script)).toMatch(/Operation not supported\n0\tone\n3\ttwo\n3\tthree\n$/);
  });

  test('an endless writer stops while a larger colleague works, and continues when there is room', async () => {
    await sh('beto', 'touch ballast');
    await enlarge('beto/ballast', '1300M');
    await until('it is measured', async () => (await accountOf('beto')).diskUsedBytes > 1300 * MIB);
    // It writes several times the brake's allowance, over many of the brake's polls.
    const job = await submit(
      'beto',
      '--mem=60',
      `echo ready; ${gate('full')}; ${slowly(40)} >result; stat -c %s result`,
    );
    await untilOutput('beto', job, 'ready');
    const { pid } = await start(
      'ana',
      `touch /home/shared/ballast; ${endlessUntil('room')} >large; echo done`,
    );
    await enlarge('shared/ballast', '1G');
    await untilStopped(pid, 'ana uses');
    await untilState('degraded');
    expect((await cli('carla', 'account', 'list', 'lab')).stdout.match(/^\w+(?=.*\(over\))/gm)).toEqual([
      'ana',
    ]);
    const sizeOfLarge = () => run('ssh lab@drvs stat -c %s large');
    const size = await sizeOfLarge();

    await run('ssh lab@drvs touch /home/shared/full.open', 'beto');
    await untilJob(job, { state: 'COMPLETED' });
    expect(await outputOf('beto', job)).toBe(`ready\n${40 * MIB}\n`);
    expect(await save('beto', 'saved')).toMatchObject({ size: 5 });
    await untilJob(await submit('beto', '--mem=60', 'grep saved saved'), { state: 'COMPLETED' });

    expect((await save('ana', 'saved')).detail).toMatch(/because ana uses .* kept for other people/);
    await expect(start('ana', 'true')).rejects.toThrow('no task can start, because ana uses');
    // The shell's last child may have finished its write.
    expect((await sizeOfLarge()) - size).toBeLessThanOrEqual(MIB);
    await run("ssh lab@drvs 'touch /home/shared/room.open; rm /home/shared/ballast'");
    await ended(pid);
    await untilState('running');
    expect(await printed('ana', pid)).toMatch(/^done\ndrvs: stopped because ana uses \d+ MiB of \/home/);
    await run('ssh lab@drvs rm large');
    await run('ssh lab@drvs rm ballast result saved', 'beto');
  });

  test('the limits that a manager sets hold for uploads and jobs, and only a manager changes them', async () => {
    const asAna = async (path, body) =>
      (await stack.rest('PUT', `drvms/lab/${path}`, body, tokens.ana)).body.detail;
    const refused = expect.stringContaining('this needs manage access to lab');
    expect([
      await asAna('accounts/ana/disk-limit', { limitMiB: 9000 }),
      await asAna('disk-policy', { defaultLimitMiB: 9000 }),
    ]).toEqual([refused, refused]);
    await expect(rest('PUT', 'drvms/lab/accounts/eva/disk-limit', { limitMiB: 1 })).rejects.toThrow(
      'has no account eva',
    );
    await run('ssh lab@drvs touch ballast');
    await enlarge('ana/ballast', '200M');
    const job = await submit('ana', '--mem=60 --hold', 'rm -f ballast upload');
    await drvs('account limit lab --disk 100Mi');
    await until('it applies', async () => {
      const { diskUsedBytes, diskAllowedBytes } = await accountOf('ana');
      return diskUsedBytes > 200 * MIB && diskAllowedBytes === 100 * MIB;
    });
    await run(`ssh lab@drvs scontrol release ${job}`);
    await untilJob(job, { state: 'PENDING', reason: 'DiskLimit' });
    await expect(submit('ana', '--mem=60', 'true')).rejects.toThrow('has a limit of 100 MiB');
    expect((await attempt('scp config lab@drvs:upload')).stderr).toContain('has a limit of 100 MiB');

    const raised = await cli('carla', 'account', 'limit', 'lab', 'ana', '--disk', '1Gi');
    expect(raised.stdout).toBe('ana has a disk limit of 1 GiB\n');
    await untilJob(job, { state: 'COMPLETED' });
    await drvs('account limit lab --disk none');
    await rest('PUT', 'drvms/lab/accounts/ana/disk-limit', { limitMiB: null });
  });

  labTest('a writer to the file of a colleague stops at that colleague’s limit', async () => {
    await run("ssh lab@drvs 'umask 002; touch /home/shared/common'", 'beto');
    await rest('PUT', 'drvms/lab/accounts/beto/disk-limit', { limitMiB: 10 });
    const job = await submit(
      'ana',
      '--mem=60',
      `${endlessUntil('common')} >>/home/shared/common; rm /home/shared/common`,
    );
    await untilJob(job, { state: 'STOPPED', reason: 'DiskFull' });
    await untilStopped((await taskOf(job)).pid, 'beto uses');
    await run('ssh lab@drvs touch /home/shared/common.open');
    await rest('PUT', 'drvms/lab/accounts/beto/disk-limit', { limitMiB: null });
    await untilJob(job, { state: 'COMPLETED' });
  });

  test('a deleted file counts too', async () => {
    await rest('PUT', 'drvms/lab/accounts/ana/disk-limit', { limitMiB: 100 });
    const { pid } = await start(
      'ana',
      'exec >hidden; rm hidden; while :; do head -c 8M /dev/zero; sleep 0.05; done',
    );
    await untilStopped(pid, 'ana uses');
    expect((await accountOf('ana')).diskUsedBytes).toBeGreaterThan(100 * MIB);
    await rest('POST', `drvms/lab/processes/${pid}/kill`, { signal: 'KILL' }, 'ana');
    await ended(pid);
    await rest('PUT', 'drvms/lab/accounts/ana/disk-limit', { limitMiB: null });
    await until('it applies', async () => (await accountOf('ana')).diskAllowedBytes > 200 * MIB);
    await untilState('running');
  });
}
