// The memory that the move of a 4 GiB task takes beyond one copy of the task for each node. Both nodes are on this host, so
// the figure is the sum of theirs. Needs root, Debian's python3 and 10 GiB of free memory.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack } from './support/stack.mjs';

const MIB = 4_096;
const GUEST = `import os, time
memory = bytearray(os.urandom(1 << 20)) * ${MIB}
open("ready", "w").close()
time.sleep(9999)`;

const usedMiB = () =>
  [...readFileSync('/proc/meminfo', 'utf8').matchAll(/^(?:AnonPages|Shmem): +(\d+)/gm)].reduce(
    (sum, [, kiB]) => sum + kiB / 1_024,
    0,
  );

const report = new Report();
const stack = await startStack(2);
const seconds = (script) => timeScript(stack, script);
try {
  await seconds(`drvs tenant create bench
    drvs drvm create lab --tenant bench --dvos linux --accounts shared --cpu 2 --memory ${2 * (MIB + 512)}Mi --nodes node1,node2
    drvs run --detach --node node1 lab /usr/bin/python3 -c '${GUEST}' >pid
    drvs run lab /bin/sh -c 'until test -e ready; do sleep 0.2; done'`);
  const before = usedMiB();
  let [peak, isMoving] = [before, true];
  const moving = seconds('drvs migrate lab $(cat pid) --to node2').finally(() => {
    isMoving = false;
  });
  for (; isMoving; await sleep(20)) peak = Math.max(peak, usedMiB());
  console.log(`the move took ${(await moving).toFixed(1)} s`);
  report.add({
    name: 'extra memory of both nodes during a large move',
    unit: 'of the task',
    ours: [(peak - before - MIB) / MIB],
    wanted: { most: 0.08 },
  });
  await seconds('drvs kill lab $(cat pid) SIGKILL');
} finally {
  await stack.stop();
}
report.end();
