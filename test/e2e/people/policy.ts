import { afterEach, expect, jest, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { rest, SLOW_MS, stack } from '../interactive/site.js';
import {
  cli,
  drvs,
  eventuallyPrints,
  gate,
  move,
  open,
  outputOf,
  sh,
  submit,
  taskOf,
  until,
  untilJob,
  untilOutput,
} from './lab.js';

jest.setTimeout(SLOW_MS);

export function policyTests() {
  afterEach(async () => {
    await rest('PUT', 'drvms/lab/job-policy', {});
    for (const user of ['ana', 'beto']) await sh(user, 'scancel --me');
    await until(
      'the queue is empty',
      async () => (await stack.list('drvms/lab/jobs?phase=active')).length === 0,
    );
  }, SLOW_MS);

  test('time limits have a default and a maximum, and only a manager raises one', async () => {
    expect((await cli('ana', 'job', 'policy', 'lab', '--max-time', '9d')).stderr).toContain(
      'needs manage access',
    );
    await drvs('job policy lab --default-time 1h --max-time 2h');
    expect(await sh('ana', 'sbatch -t 3:00:00 --wrap true')).toContain('The longest is 02:00:00');
    const id = await submit('ana', '--mem=100', gate('never'));
    await untilJob(id, { state: 'RUNNING' });
    const limitAfter = (user, limit) =>
      sh(user, `scontrol update JobId=${id} TimeLimit=${limit}; squeue -h -j ${id} -o %l`);
    expect(await limitAfter('ana', '90')).toMatch(/Only a manager.*\n1:00:00\n$/);
    expect(await limitAfter('ana', '30')).toBe('30:00\n');
    expect(await limitAfter('carla', '30-0')).toBe('30-00:00:00\n');
    expect(await sh('ana', 'sacctmgr -nP show qos format=name,maxwall')).toBe('normal|02:00:00\n');
  });

  test('a person at a limit holds up nobody, and licenses are counted', async () => {
    await drvs('job policy lab --max-running 1 --max-queued 3 --licenses matlab:1');
    const first = await submit('ana', '--mem=100 -L matlab', gate('license'));
    await untilJob(first, { state: 'RUNNING' });
    const second = await submit('ana', '--mem=100', 'true');
    await untilJob(second, { reason: 'QOSMaxJobsPerUserLimit' });
    expect(await sh('ana', 'sbatch -a 1-2 --wrap true')).toContain('QOSMaxSubmitJobPerUserLimit');
    expect(await sh('beto', 'sbatch -L matlab:2 --wrap true')).toContain('the limit is 1');
    await untilJob(await submit('beto', '--mem=100', 'true'), { state: 'COMPLETED' });
    const licensed = await submit('beto', '--mem=100 -L matlab', 'true');
    await untilJob(licensed, { reason: 'Licenses' });
    await open('license');
    for (const id of [second, licensed]) await untilJob(id, { state: 'COMPLETED' });
  });

  test('work outside the queue is capped, and a job stays within its request', async () => {
    await drvs('job policy lab --outside-memory 150Mi');
    const grow = 'python3 -c "x = b\'x\' * 300_000_000"; echo $?';
    expect(await sh('ana', grow)).toMatch(/^137$/m);
    const id = await submit('ana', '--mem=400', `${grow}; on node1 true`);
    await untilJob(id, { state: 'FAILED' });
    expect(await outputOf('ana', id)).toMatch(/^0\n.*beyond its request/);
  });

  test('ssh and srun enter one’s own running job', async () => {
    const id = await submit('ana', '--mem=200', `echo inside >/tmp/mark; hostname; ${gate('never')}`);
    await untilOutput('ana', id, /task-/);
    const host = (await outputOf('ana', id)).trim();
    const { node } = await taskOf(id);
    expect(
      await sh(
        'ana',
        `srun --jobid ${id} --overlap cat /tmp/mark; ssh ${host} 'cat /tmp/mark; pwd'; ssh ${node} hostname`,
      ),
    ).toBe(`inside\ninside\n/home/ana\n${host}\n`);
    expect(await sh('beto', `ssh ${host} true; echo $?`)).toMatch(/no active jobs.*\n255\n$/);
    expect(await sh('ana', 'ssh -V')).toMatch(/^OpenSSH/);
    await eventuallyPrints('ana', `sstat -nP -j ${id} -o AveRSS`, /^\d+K\n/);
  });

  test('the preview of a drain names a waiting job that would fit no slice', async () => {
    const [wide] = [
      await submit('ana', '--hold -N 2 --exclusive --mem=100', 'true'),
      await submit('ana', '--hold --mem=100', 'true'),
    ];
    const { drvms } = await rest('POST', 'nodes/node2/drain-preview');
    expect(drvms[0].unfitJobs).toEqual([{ job: wide, name: 'sbatch', user: 'ana' }]);
  });

  // Jobs of other tests would take cores of the same host.
  labTest('two jobs have different cores, also after a move', async () => {
    const cores = 'grep Cpus_allowed_list /proc/self/status | cut -f 2';
    const moved = await submit('ana', '--mem=100', `${cores}; ${gate('cores')}; ${cores}`);
    await untilOutput('ana', moved, /^\d+\n$/);
    await move(await taskOf(moved));
    const other = await submit('beto', '--mem=100', `${cores}; ${gate('never')}`);
    await untilOutput('beto', other, /^\d+\n$/);
    await open('cores');
    await untilOutput('ana', moved, /^\d+\n\d+\n$/);
    expect((await outputOf('ana', moved)).split('\n')[1]).not.toBe((await outputOf('beto', other)).trim());
  });
}
