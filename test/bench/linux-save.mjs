// The host memory that a task takes beyond its own while it is saved to the pool and verified, and while it is restored.
// The task fills its slice. `--mib=N` sets its size. Needs root, Debian's python3, and that much free memory and disk.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack } from './support/stack.mjs';

const { values } = parseArgs({ options: { mib: { type: 'string', default: '4096' } }, strict: false });
const MIB = Number(values.mib);
const GUEST = `import os, time, zlib
memory = os.urandom(1 << 20) * ${MIB}
before = zlib.crc32(memory)
open("ready", "w").close()
while os.path.exists("ready"): time.sleep(0.2)
print("intact" if zlib.crc32(memory) == before else "changed")`;

/** Memory that the kernel cannot free at once. */
const usedMiB = () =>
  [
    ...readFileSync('/proc/meminfo', 'utf8').matchAll(/^(?:AnonPages|Shmem|Dirty|Writeback): +(\d+)/gm),
  ].reduce((sum, [, kiB]) => sum + kiB / 1_024, 0);

const report = new Report();
const stack = await startStack(1);

async function measure(action, script, baselineMiB) {
  let [peak, isRunning] = [baselineMiB, true];
  const sample = async () => {
    for (; isRunning; await sleep(20)) peak = Math.max(peak, usedMiB());
  };
  const running = timeScript(stack, script).finally(() => {
    isRunning = false;
  });
  const [seconds] = await Promise.all([running, sample()]);
  report.add({
    name: `extra memory while ${MIB} MiB are ${action}`,
    unit: 'of the task',
    ours: [(peak - baselineMiB) / MIB],
    wanted: { most: 0.25 },
  });
  report.add({ name: `time until they are ${action}`, unit: 's', ours: [seconds] });
}

try {
  await timeScript(
    stack,
    `drvs tenant create bench
    drvs drvm create lab --tenant bench --dvos linux --accounts shared --cpu 1 --memory ${MIB + 256}Mi --nodes node1
    drvs run --detach lab /usr/bin/python3 -c '${GUEST}' >pid
    until test -e data/pool/drvms/*/home/ready; do sleep 0.2; done; sync -f .`,
  );
  const baselineMiB = usedMiB();
  await measure('saved and verified', 'drvs drvm suspend lab', baselineMiB);
  await measure('restored', 'drvs drvm resume lab; ! drvs ps lab | grep waiting >&2', baselineMiB);
  await timeScript(stack, 'rm data/pool/drvms/*/home/ready; drvs logs lab $(cat pid) --follow | grep intact');
} finally {
  await stack.stop();
}
report.end();
