import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, jest, test } from '@jest/globals';
import { labDescribe, labTest } from '../../support/lab.js';
import { testWith } from '../../support/requirements.js';
import { ROOT } from '../../support/stack.js';
import { isAsWritten, parseTaskPage } from '../../support/task-page.js';
import { drvm, SLOW_MS, spawn, stack, succeeded, until } from '../linux-cluster/lab.js';
import {
  activeJobs,
  bash,
  completed,
  control,
  gate,
  home,
  open,
  read,
  signIn,
  submit,
  untilEmpty,
  untilJob,
} from './queue.js';

jest.setTimeout(SLOW_MS);

const COMMANDS = `${ROOT}/test/slurm/commands.sh`;
const TRANSCRIPT = readFileSync(`${ROOT}/test/slurm/commands.transcript`, 'utf8');

export function commandTests() {
  test('the commands print what Slurm’s do', async () => {
    expect((await stack.drvs('run', 'lab', COMMANDS)).stdout).toBe(TRANSCRIPT);
  });

  labDescribe('Debian’s Slurm', () => {
    testWith('slurm')(
      'prints the same',
      async () => {
        expect((await promisify(execFile)(`${ROOT}/test/slurm/cluster.sh`, ['2', COMMANDS])).stdout).toBe(
          TRANSCRIPT,
        );
      },
      SLOW_MS,
    );
  });

  test.each([
    ['--mem=4G', /offers jobs 1 node with 2 CPUs, 708M and 0 GPUs/],
    ['--gres=gpu:1', /node configuration is not available/],
    ['-o logs/%j.out', /\/home\/logs does not exist/],
    ['-D /tmp', /would be lost in \/tmp/],
    ['-d afterok:9999', /there is no job 9999/],
    ['-a 0-100000', /at most 100000 indexes/],
    ['--deadline=noon', /--deadline is not supported/],
    ['-J \x1b[2J', /no line break or control character/],
    ['stray', /not an option/],
  ])('%j is refused at once', async (options, cause) => {
    const { body } = await stack.rest('POST', 'drvms/lab/jobs', {
      script: '#!/bin/sh\n',
      options: options.split(' '),
    });
    expect(`${body.detail} ${body.hint}`).toMatch(cause);
  });

  test('another site’s options get a notice, and a script keeps its bytes', async () => {
    writeFileSync(
      `${home}/latin.sh`,
      `#!/bin/sh\n#SBATCH -p gpu -A x -o latin.out\n${'#'.repeat(400_000)}\necho año\n`,
      'latin1',
    );
    expect(await bash('sbatch -W latin.sh >/dev/null')).toEqual({
      code: 0,
      stdout: '',
      stderr: 'sbatch: notice: no effect here: --partition\n',
    });
    expect(readFileSync(`${home}/latin.out`, 'latin1')).toBe('año\n');
  });

  test('a job whose output folder is missing at its start says so', async () => {
    const id = await submit('--hold -o later/out', 'true');
    await control(id, 'release');
    expect((await untilJob(id, { state: 'FAILED' })).detail).toBe(
      'cannot open /home/later/out: No such file or directory',
    );
  });

  test('an array whose script is gone is held as a whole', async () => {
    const id = await submit('-H -a 1-1000', 'true');
    rmSync(`${home}/../state/jobs/${id}.json`);
    await control(id, 'release');
    await untilJob(`${id}_1000`, { reason: 'JobHeldUser' });
    expect(await activeJobs()).toHaveLength(3);
    await control(id, 'cancel');
    await untilEmpty();
  });

  labTest('while /home is full, submissions are refused and jobs wait', async () => {
    const id = await submit('-H -a 1-20', 'true');
    await promisify(execFile)('fallocate', ['-l', '1100M', `${home}/ballast`]);
    await until('it is noticed', async () => (await drvm()).state === 'degraded');
    expect((await stack.rest('POST', 'drvms/lab/jobs', { script: '#!/bin/sh\n' })).body.code).toBe(
      'InsufficientResources',
    );
    await control(id, 'release');
    expect((await untilJob(`${id}_1`, { reason: 'JobLaunchFailure' })).detail).toContain(
      'could not be started',
    );
    await untilJob(`${id}_3`, { reason: 'JobLaunchFailure' });
    expect(await activeJobs()).toHaveLength(3);
    rmSync(`${home}/ballast`);
    await untilJob(id, { state: 'COMPLETED', restarts: 0 });
  });

  labTest('the queue takes 200,000 jobs, lists them, and refuses more', async () => {
    const { stdout, stderr } = await bash(
      'for n in 1 2 3; do sbatch -QH -a 1-100000 --wrap true; done; squeue -hr -o %i | sort -u | wc -l; scancel --me',
    );
    expect({ stdout, stderr }).toEqual({
      stdout: '200000\n',
      stderr: expect.stringContaining('The queue is full'),
    });
  });

  test('elements wait for their counterparts, and singletons for each other', async () => {
    const first = await submit('-H -a 1-2', 'exit $((SLURM_ARRAY_TASK_ID - 1))');
    const second = await submit(`-a 1-2 -d aftercorr:${first} --kill-on-invalid-dep=yes`, 'true');
    await control(first, 'release');
    await untilJob(`${second}_1`, { state: 'COMPLETED' });
    await untilJob(`${second}_2`, { state: 'CANCELLED' });
    await submit('-J one -d singleton', gate('single'));
    const next = await submit('-J one -d singleton', 'true');
    await untilJob(next, { reason: 'Dependency' });
    open('single');
    await completed(next);
  });

  test('the rest of an array is expected to start when its first jobs end', async () => {
    const id = await submit('-a 1-3 -t 60', gate('rest'));
    const { startedAt } = await untilJob(`${id}_1`, { state: 'RUNNING' });
    const { expectedStartAt } = await untilJob(`${id}_3`, { state: 'PENDING' });
    expect((Date.parse(expectedStartAt) - Date.parse(startedAt)) / 60_000).toBeCloseTo(60, 0);
    open('rest');
    await untilEmpty();
  });

  test('a short job passes one that waits, a long one does not, and another person goes first', async () => {
    const asAna = await signIn('ana');
    const { startedAt } = await untilJob(await submit('-t 60', gate('order')), { state: 'RUNNING' });
    const wide = await submit('-c 2 -t 10', 'echo wide >>order');
    const long = await submit('-t 90', 'echo long >>order');
    await completed(await submit('-t 5', 'echo short >>order'));
    const { expectedStartAt } = await untilJob(wide, { reason: 'Resources' });
    expect((Date.parse(expectedStartAt) - Date.parse(startedAt)) / 60_000).toBeCloseTo(60, 0);
    await untilJob(long, { reason: 'Priority' });
    await asAna(['run', 'lab', 'sbatch', '-c', '2', '--wrap', 'echo ana >>order']);
    open('order');
    await untilEmpty();
    expect(read('order')).toBe('short\nana\nwide\nlong\n');
    expect(await stack.json('job', 'usage', 'lab')).toContainEqual(
      expect.objectContaining({ user: 'ana', runs: 1 }),
    );
  });

  test('`drvs run --cpu --memory` waits in the queue with its input, and sees its share', async () => {
    await untilJob(await submit('-c 2', gate('run')), { state: 'RUNNING' });
    const run = spawn([
      'run',
      '-i',
      '--cpu',
      '1',
      '--memory',
      '64Mi',
      'lab',
      'sh',
      '-c',
      'cat; nproc; grep -c "MemTotal: *65536 kB" /proc/meminfo; exit 3',
    ]);
    run.child.stdin.end('input\n');
    await until('it waits', async () => (await activeJobs())[0].reason === 'Resources');
    open('run');
    expect({ code: await run.code, stdout: run.stdout }).toEqual({ code: 3, stdout: 'input\n1\n1\n' });
  });

  test('`drvs job` submits a local script, and shows its output', async () => {
    const file = `${stack.data}/local.sh`;
    writeFileSync(file, '#!/bin/sh\necho "$1" $SLURM_MEM_PER_NODE\n');
    const job = await stack.json('job', 'submit', 'lab', file, '--mem', '50M', '--arg', 'a b', '--wait');
    expect(job).toMatchObject({ name: 'local.sh', state: 'COMPLETED' });
    expect(await stack.drvs('job', 'output', 'lab', job.id)).toEqual(succeeded('a b 50\n'));
  });

  test('the example of the researcher’s page prints what the page says', async () => {
    const page = readFileSync(`${ROOT}/docs/start/researcher.md`, 'utf8');
    writeFileSync(`${home}/pi.sh`, /^```bash\n(.*?)^```$/ms.exec(page)[1]);
    const [{ script, output }] = parseTaskPage(page)[0].blocks;
    const { stdout } = await bash(script);
    expect(isAsWritten(output.text, stdout) ? output.text : stdout).toBe(output.text);
  });
}
