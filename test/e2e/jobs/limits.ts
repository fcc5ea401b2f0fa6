import { expect, jest, test } from '@jest/globals';
import { labTest, scaled } from '../../support/lab.js';
import { SLOW_MS, tasks } from '../linux-cluster/lab.js';
import {
  bash,
  completed,
  control,
  gate,
  open,
  outputOf,
  submit,
  untilEmpty,
  untilJob,
  untilPrinted,
} from './queue.js';

jest.setTimeout(SLOW_MS);

const allocate = (mib, then = 'print("ok")') =>
  `python3 -uc 'memory = bytearray(b"x") * (${mib} << 20); ${then}'`;

export function limitTests() {
  const count = scaled({ ci: 8, lab: 30 });
  test(`${count} jobs of 400 MiB all finish in 3 GiB`, async () => {
    const id = await submit(
      `-a 1-${count} --mem=410`,
      allocate(400, 'import time; time.sleep(1); print("ok")'),
    );
    await untilEmpty();
    expect(Array.from({ length: count }, (_, index) => outputOf(`${id}_${index + 1}`))).toEqual(
      Array(count).fill('ok\n'),
    );
  });

  test("a step that is killed at its own or its job's memory limit is out of memory, and a later killed one is not", async () => {
    const id = await submit(
      '--mem=50',
      `srun --mem=40 ${allocate(100)}; echo first $?; srun sh -c 'kill -9 $$'; echo second $?
      sacct -nP -o State,ExitCode -j $SLURM_JOB_ID | tail -2; srun ${allocate(100)}`,
    );
    await untilJob(id, { state: 'OUT_OF_MEMORY' });
    expect(outputOf(id).match(/^(first|second|\w+\|).*/gm)).toEqual([
      'first 1',
      'second 137',
      'OUT_OF_MEMORY|0:125',
      'CANCELLED|0:9',
    ]);
    expect(outputOf(id).match(/task 0: Out Of Memory/g)).toHaveLength(2);
  });

  test('a job is held to its memory, and a task outside the queue cannot take that', async () => {
    const greedy = await submit('--mem=50', allocate(100));
    await untilJob(greedy, { state: 'OUT_OF_MEMORY' });
    expect(outputOf(greedy)).toContain('limit of 50 MiB');
    const modest = await submit(
      '-w node2 --mem=600',
      allocate(550, `import os; print("full"); os.system("${gate('full')}")`),
    );
    await untilPrinted(modest, 'full');
    expect((await bash(`on node2 ${allocate(500)}`)).code).toBe(137);
    open('full');
    await completed(modest);
  });

  labTest('running jobs move to make room for a wide one', async () => {
    const kept = [];
    for (let node = 0; node < 3; node++) {
      kept.push(await submit('--mem=50', gate('kept')));
      await untilJob(await submit('--mem=50', gate('gaps')), { state: 'RUNNING' });
    }
    open('gaps');
    for (const id of kept) await untilJob(id + 1, { state: 'COMPLETED' });
    expect(new Set((await tasks()).map(({ node }) => node)).size).toBe(3);
    await completed(await submit('-c 2 --mem=50', 'true'));
    open('kept');
    for (const id of kept) await untilJob(id, { state: 'COMPLETED', restarts: 0 });
  });

  labTest('at its time limit a job is warned and ended, or saved and continued', async () => {
    const ended = await submit(
      '-w node2 -t 1 --signal=B:USR1@20',
      'trap "echo warned" USR1; trap "" TERM; while :; do sleep 1; done',
    );
    const saved = await submit(
      '-w node1 -c 2 -t 1 --requeue-checkpoint',
      `echo once; srun sh -c '${gate('saved')}'; echo done`,
    );
    await untilPrinted(saved, 'once');
    const next = await submit('-w node1 -c 2', 'sleep 3000');
    await untilJob(next, { state: 'RUNNING' });
    await untilJob(saved, { state: 'PENDING' });
    open('saved');
    await control(next, 'cancel');
    expect(await completed(saved)).toBe('once\ndone\n');
    await untilJob(ended, { state: 'TIMEOUT', signal: 'SIGKILL' });
    expect(outputOf(ended)).toMatch(/^warned\n.*DUE TO TIME LIMIT/);
  });
}
