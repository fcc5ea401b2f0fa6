// What the verification of a restore costs: the pause of a moving `linux` task of 64 MiB as the program sees it, and the
// time to suspend it, in turns with 0.3.0, which verifies nothing. Needs root and Debian's python3.
// --quick only checks that it runs.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { clearGaps, commandOf, takeGap } from './support/pause-guest.mjs';
import { Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const RELEASE = '7f7ea1db';
const ROOT = join(import.meta.dirname, '../..');
const NODES = ['node1', 'node2'];
const [MOVES, SUSPENSIONS] = process.argv.includes('--quick') ? [1, 1] : [15, 5];

async function startGuest(stack, side) {
  /** @returns how long the operation took, in ms */
  async function operate(path, body = {}) {
    const began = performance.now();
    const accepted = await stack.rest('POST', path, body);
    let operation = accepted.operation ?? accepted;
    do operation = await stack.rest('GET', `/operations/${operation.id}/wait`);
    while (!operation.endedAt);
    if (operation.state !== 'succeeded') throw new Error(`${path}: ${operation.error?.message}`);
    return performance.now() - began;
  }

  await stack.rest('POST', '/tenants', { name: 'bench' });
  await operate('/drvms', {
    name: 'lab',
    tenant: 'bench',
    dvos: 'linux',
    // The release has only that, and no such field.
    accounts: side === 0 ? 'shared' : undefined,
    nodes: NODES,
    cpu: 2,
    memoryMiB: 1_024,
  });
  const home = join(stack.folder, 'data/pool/drvms', (await stack.rest('GET', '/drvms/lab')).id, 'home');
  const [program, ...args] = commandOf(64);
  clearGaps(home);
  const { pid } = await stack.rest('POST', '/drvms/lab/processes', { program, args, node: NODES[0] });
  await takeGap(home);
  let moves = 0;
  return {
    async move() {
      clearGaps(home);
      await operate(`/drvms/lab/processes/${pid}/migrate`, { to: NODES[++moves % 2] });
      return takeGap(home);
    },
    async suspend() {
      const ms = await operate('/drvms/lab/suspend');
      clearGaps(home);
      await operate('/drvms/lab/resume');
      await takeGap(home);
      return ms;
    },
  };
}

/** Each version goes first in every other round. */
async function inTurns(guests, rounds, action) {
  const times = [[], []];
  for (let round = 0; round < rounds; round++)
    for (const at of round % 2 ? [1, 0] : [0, 1]) times[at].push(await guests[at][action]());
  return { unit: 'ms', ours: times[0], peer: '0.3.0', peers: times[1] };
}

execFileSync(join(ROOT, 'test/compatibility/build-release.sh'), [RELEASE], {
  cwd: ROOT,
  stdio: ['ignore', 2, 2],
});
const report = new Report();
const stacks = [];
try {
  for (const checkout of [ROOT, join(ROOT, '.cache/releases', RELEASE)])
    stacks.push(await startStack(NODES.length, { checkout }));
  const guests = await Promise.all(stacks.map(startGuest));
  // The first move prepares CRIU.
  await Promise.all(guests.map((guest) => guest.move()));
  report.add({
    name: 'pause of a verified move of 64 MiB',
    ...(await inTurns(guests, MOVES, 'move')),
    wanted: { most: 1.1 },
  });
  report.add({
    name: 'verified suspension of 64 MiB',
    ...(await inTurns(guests, SUSPENSIONS, 'suspend')),
    wanted: { most: 2.5 },
  });
} finally {
  await Promise.all(stacks.map((stack) => stack.stop()));
}
report.end();
