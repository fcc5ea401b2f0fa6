// How soon CPU comes to a DRVM that needs it, from one that is idle on the same node, and goes back when its owner wakes:
// on a whole system, from when the program begins to when the new limit is in force on the node.

import { Report } from './support/report.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const ROUNDS = 3;
const WITHIN_MS = 30_000;
/** Millions of rounds: longer than any round here. */
const WORK = '100000';

const report = new Report();
const stack = await startStack(2);
try {
  await stack.drvs('tenant', 'create', 'bench');
  // Half of the node for each, so that what one borrows is the other's.
  const { capacity, reserved } = await stack.rest('GET', '/nodes/node2');
  const half = Math.floor((capacity.cpu - reserved.cpu) * 500) / 1_000;
  const size = [
    '--cpu',
    String(half),
    '--ceiling',
    `cpu=${2 * half}`,
    '--memory',
    '256Mi',
    '--nodes',
    'node2',
  ];
  const create = (name) => stack.drvs('drvm', 'create', name, '--tenant', 'bench', ...size);
  await create('owner');
  await create('needy');
  await stack.rest('PUT', '/settings/lending.enabled', { value: true });
  const holds = async (drvm) => {
    const { items } = await stack.rest('GET', `/loans?drvm=${drvm}`);
    return items.some(({ side }) => side === 'borrows');
  };
  const burner = { program: '/bin/burn', name: 'burn', args: [WORK], env: {} };
  const burn = (drvm) => stack.rest('POST', `/drvms/${drvm}/processes`, burner).then(({ pid }) => pid);
  const kill = (drvm, pid) => stack.drvs('kill', drvm, String(pid), '9');
  const lent = [];
  const returned = [];
  for (let round = 0; round < ROUNDS; round++) {
    const needs = await burn('needy');
    lent.push((await timeUntil('needy borrows', WITHIN_MS, () => holds('needy'))) / 1000);
    const wakes = await burn('owner');
    returned.push(
      (await timeUntil('the owner has its own back', WITHIN_MS, async () => !(await holds('needy')))) / 1000,
    );
    await kill('needy', needs);
    await kill('owner', wakes);
    await timeUntil(
      'nothing is lent',
      WITHIN_MS,
      async () => !(await holds('owner')) && !(await holds('needy')),
    );
  }
  report.add({
    name: 'lending CPU to a DRVM that becomes busy',
    unit: 's',
    ours: lent,
    wanted: { most: 5 },
  });
  report.add({
    name: 'returning CPU to an owner that becomes busy',
    unit: 's',
    ours: returned,
    wanted: { most: 5 },
  });
} finally {
  await stack.stop();
}
report.end();
process.exit(0);
