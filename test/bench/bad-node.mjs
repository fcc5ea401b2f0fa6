// How many elements of an array of 60 fail on one bad node of three, whose fault no health check finds. Needs root.
import { Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const ROUNDS = 3;
/** Each round has a name of its own, since the queue remembers failures by name. Prints the failed and the completed elements. */
const arrayOf = (round) => `id=$(sbatch --parsable -J round${round} -a 1-60 --mem=50 -o /dev/null \\
    --wrap '[ "$(squeue -hj $SLURM_JOB_ID -o %N)" != node2 ] && sleep 1')
  while squeue -h | grep -q .; do sleep 1; done
  for state in FAILED COMPLETED; do sacct -nXj $id -o state | grep -c $state; done; true`;

const report = new Report();
const stack = await startStack(3);
try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  for (const node of ['node1', 'node2', 'node3'])
    await stack.drvs('node', 'inventory', node, 'set', 'cpu.ratio=4');
  await stack.drvs(
    ...'drvm create lab --tenant bench --dvos linux --nodes node1,node2,node3 --cpu 6 --memory 1500Mi'.split(
      ' ',
    ),
  );
  const ours = [];
  for (let round = 0; round < ROUNDS; round++) {
    const [failed, completed] = (await stack.drvs('run', 'lab', 'bash', '-c', arrayOf(round)))
      .split('\n')
      .map(Number);
    if (failed === 0 || failed + completed !== 60)
      throw new Error(`${failed} failed, and ${completed} completed`);
    ours.push(failed);
  }
  report.add({
    name: 'elements of an array of 60 that one bad node of three consumes, with 2 CPUs each',
    unit: 'jobs',
    ours,
    wanted: { most: 3 },
  });
} finally {
  await stack.stop();
}
report.end();
