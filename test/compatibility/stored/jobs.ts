// The job queue of a DRVM that the release's `down` suspends.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { eventually } from '../../support/stack.js';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

const JOBS = 'drvms/queue/jobs';
/** Prints one random number twice, unless it is started again. */
const WAITER = 'x=$(date +%N); echo $x; until [ -e /home/stop ]; do sleep 0.5; done; echo $x';

export function jobTests(site: ReleaseStack) {
  const { drvs, rest } = site;
  const submit = async (script: string, ...options: string[]): Promise<number> =>
    (
      await rest('POST', JOBS, {
        script: `#!/bin/sh\n#SBATCH --mem=32\n${script}\n`,
        options,
        args: ['año 1'],
      })
    ).number;
  const show = (id) => rest('GET', `${JOBS}/${id}`);
  const output = async (id) => (await rest('GET', `${JOBS}/${id}/output`)).text;
  const untilEnded = (id) => eventually(`job ${id} ends`, () => show(id).then((job) => job.endedAt && job));
  const ids: Record<string, number> = {};
  const records = async () => ({
    failed: await show(ids.failed),
    held: await show(ids.held),
    usage: await site.stack.list('drvms/queue/job-usage'),
  });
  let stored: Awaited<ReturnType<typeof records>>;

  async function expectCompleted(id, printed: RegExp) {
    expect(await untilEnded(id)).toMatchObject({ state: 'COMPLETED', restarts: 0 });
    expect(await output(id)).toMatch(printed);
  }

  beforeAll(async () => {
    await drvs(
      'drvm create queue --tenant physics --dvos linux --cpu 2 --memory 512Mi --disk 1Gi --nodes node2',
    );
    ids.failed = await submit('echo wrong; exit 3', '--job-name=medición');
    ids.running = await submit(`${WAITER}; srun echo step`);
    ids.array = await submit(
      'echo $SLURM_ARRAY_TASK_ID',
      '--array=1-2',
      `--dependency=afterok:${ids.running}`,
    );
    ids.held = await submit('echo "$1 $COLOUR"', '--hold', '--export=ALL,COLOUR=red', '--time=30');
    await untilEnded(ids.failed);
    await eventually('the job prints', () => output(ids.running));
    stored = await records();
  });

  test('its queue has its history, its usage and its held job', async () => {
    expect(stored).toMatchObject({ failed: { exitCode: 3 }, held: { reason: 'JobHeldUser' }, usage: [{}] });
    const { usage, ...jobs } = await records();
    expect(jobs).toMatchObject({ failed: stored.failed, held: stored.held });
    // The release counted only the job that has ended. The hours of the running one, with its one CPU, are added to that.
    const [{ month, user, runs, ...hours }] = stored.usage;
    expect(usage).toMatchObject([{ month, user, runs }]);
    for (const name of Object.keys(hours)) expect(usage[0][name]).toBeGreaterThanOrEqual(hours[name]);
    const { elapsedSeconds } = await show(ids.running);
    expect(usage[0].cpuHours).toBeLessThanOrEqual(hours.cpuHours + (elapsedSeconds + 1) / 3_600);
    expect(await output(ids.failed)).toBe('wrong\n');
  });

  test('its running job goes on and starts a step, and then the array that waits for it runs', async () => {
    expect(await show(`${ids.array}_1`)).toMatchObject({ state: 'PENDING', reason: 'Dependency' });
    await putFile(site.stack, 'queue', '/home/stop', '');
    await expectCompleted(ids.running, /^(\d+\n)\1step\n$/);
    await expectCompleted(`${ids.array}_1`, /^1\n$/);
    await expectCompleted(`${ids.array}_2`, /^2\n$/);
  });

  test('its held job runs with its arguments and environment, and no job number is used twice', async () => {
    await rest('POST', `${JOBS}/${ids.held}/control`, { action: 'release' });
    await expectCompleted(ids.held, /^año 1 red\n$/);
    expect(await submit('true')).toBeGreaterThan(ids.held);
  });
}
