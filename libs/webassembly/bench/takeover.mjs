// A DRVM of three nodes and two replicas loses a node: the time until its servers answer a write again. A node crashes
// (SIGKILL: its connections are reset) or loses power (SIGSTOP: it only falls silent). Links have their default timeout.
import { setTimeout as sleep } from 'node:timers/promises';
import { Report } from '../../../test/bench/support/report.mjs';
import { startDrvm } from './support/drvm.mjs';

const ROUNDS = 3;
const NODES = [0, 1, 2];

const report = new Report();
const drvm = await startDrvm({ nodes: NODES.length, replicas: 2, lostAfterMs: 6_000 });

/** Who is what, once all containers hear each other and a follower is in step. */
async function roles() {
  for (;;) {
    await sleep(500);
    const all = await Promise.all(NODES.map((at) => drvm.call('container.status', {}, { at })));
    const home = all.find(({ followers }) => followers?.indexes.length === 1);
    if (home && all.every(({ state }) => state === 'running'))
      return { home: home.index, follower: home.followers.indexes[0] };
  }
}

async function secondsWithout(role, signal) {
  const cast = await roles();
  const at = NODES.find((index) => index !== cast.home && index !== cast.follower);
  const write = () => drvm.call('file.write', { path: '/file' }, { at, body: Buffer.from(signal) });
  await write();
  const began = performance.now();
  drvm.signal(cast[role], signal);
  await write();
  const seconds = (performance.now() - began) / 1000;
  if (drvm.isAlive(cast[role])) await drvm.kill(cast[role]);
  await drvm.startContainer(cast[role]);
  return seconds;
}

try {
  for (const [role, who] of Object.entries({ home: 'the primary', follower: 'a replica' })) {
    for (const [loss, signal] of Object.entries({ crashes: 'SIGKILL', hangs: 'SIGSTOP' })) {
      const ours = [];
      for (let round = 0; round < ROUNDS; round++) ours.push(await secondsWithout(role, signal));
      report.add({ name: `${who} ${loss}`, unit: 's', ours, wanted: { most: 2 } });
    }
  }
} finally {
  await drvm.stop();
}
report.end();
