// The job queue of a DRVM. In the lab, the release's `down` suspends one of its jobs.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { isLab, labTest } from '../../support/lab.js';
import { eventually } from '../../support/stack.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const JOBS = 'drvms/queue/jobs';
/** Prints one random number twice, unless it is started again. */
const WAITER = 'x=$(date +%N); echo $x; until [ -e /home/stop ]; do sleep 0.5; done; echo $x';

export function jobTests(site: StoredSite) {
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
  const records = async ({ failed, held }) => ({
    failed: await show(failed),
    held: await show(held),
    usage: await site.stack.list('drvms/queue/job-usage'),
  });

  async function expectCompleted(id, printed: RegExp) {
    expect(await untilEnded(id)).toMatchObject({ state: 'COMPLETED', restarts: 0 });
    expect(await output(id)).toMatch(printed);
  }

  const ids = site.store('jobs', async () => {
    await drvs(
      'drvm create queue --tenant physics --dvos linux --cpu 2 --memory 512Mi --disk 1Gi --nodes node2',
    );
    const failed = await submit('echo wrong; exit 3', '--job-name=medición');
    const held = await submit('echo "$1 $COLOUR"', '--hold', '--export=ALL,COLOUR=red', '--time=30');
    const array = await submit('echo $SLURM_ARRAY_TASK_ID', '--array=1-2', `--dependency=afterok:${held}`);
    await untilEnded(failed);
    return { failed, held, array };
  });
  const stored = site.store('job records', () => records(ids));
  let running: number;
  if (isLab)
    beforeAll(async () => {
      running = await submit(`${WAITER}; srun echo step`);
      await eventually('the job prints', () => output(running));
    });

  test('its queue has its history, its usage and its held job', async () => {
    expect(stored).toMatchObject({ failed: { exitCode: 3 }, held: { reason: 'JobHeldUser' }, usage: [{}] });
    const { usage, ...jobs } = await records(ids);
    expect(jobs).toMatchObject({ failed: stored.failed, held: stored.held });
    // The stored usage is that of the job that has ended. The hours of a running one, with its one CPU, are added to that.
    const [{ month, user, runs, ...hours }] = stored.usage;
    expect(usage).toMatchObject([{ month, user, runs }]);
    for (const name of Object.keys(hours)) expect(usage[0][name]).toBeGreaterThanOrEqual(hours[name]);
    const elapsedSeconds = isLab ? (await show(running)).elapsedSeconds : 0;
    expect(usage[0].cpuHours).toBeLessThanOrEqual(hours.cpuHours + (elapsedSeconds + 1) / 3_600);
    expect(await output(ids.failed)).toBe('wrong\n');
  });

  labTest('its running job goes on and starts a step', async () => {
    await putFile(site.stack, 'queue', '/home/stop', '');
    await expectCompleted(running, /^(\d+\n)\1step\n$/);
  });

  test('its held job runs with its arguments and environment, and then the array that waits for it', async () => {
    expect(await show(`${ids.array}_1`)).toMatchObject({ state: 'PENDING', reason: 'Dependency' });
    await rest('POST', `${JOBS}/${ids.held}/control`, { action: 'release' });
    await expectCompleted(ids.held, /^año 1 red\n$/);
    await expectCompleted(`${ids.array}_1`, /^1\n$/);
    await expectCompleted(`${ids.array}_2`, /^2\n$/);
  });

  test('its queue uses no job number twice, and still has one shared account', async () => {
    expect(await submit('true')).toBeGreaterThan(ids.array);
    expect(await site.show('queue')).not.toHaveProperty('accounts');
  });
}
