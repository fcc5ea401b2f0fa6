// Shell pipelines over three containers, in a DRVM with replicas against one without, in turn.

import { Report } from '../../../test/bench/support/report.mjs';
import { startDrvm } from './support/drvm.mjs';

const ROUNDS = 5;
const MIB = 1_048_576;
const FILE_MIB = 8;
const COPIES = 4;
const FILES = Array(COPIES).fill('/data').join(' ');

/** `mib`: what goes through the first pipe. */
const CASES = [
  { name: 'cat | wc -c', script: `on node2 cat ${FILES} | on node3 wc -c`, mib: COPIES * FILE_MIB },
  {
    name: 'cat | grep | wc -l',
    script: 'on node1 cat /data | on node2 grep 7 | on node3 wc -l',
    mib: FILE_MIB,
  },
];

const DATA = Buffer.alloc(
  FILE_MIB * MIB,
  Array.from({ length: 9973 }, (_, line) => `line ${line} of a text that goes on and on\n`).join(''),
);

async function start(replicas) {
  const drvm = await startDrvm({ nodes: 3, replicas, lostAfterMs: 10_000 });
  for (let offset = 0; offset < DATA.length; offset += MIB) {
    const body = DATA.subarray(offset, offset + MIB);
    await drvm.call('file.write', { path: '/data', offset, truncate: offset === 0 }, { body });
  }
  while (replicas > 1 && (await drvm.call('container.status', {})).followers.indexes.length < replicas - 1)
    await new Promise((resolve) => setTimeout(resolve, 50));
  return drvm;
}

async function seconds(drvm, script) {
  const began = performance.now();
  const { pid } = await drvm.call('process.start', {
    program: '/bin/sh',
    args: ['-c', script],
    node: 'node1',
  });
  const { exitCode } = await drvm.call('process.wait', { pid });
  if (exitCode !== 0) throw new Error(`${script} ended with ${exitCode}`);
  return (performance.now() - began) / 1000;
}

const report = new Report();
const [replicated, plain] = [await start(2), await start(1)];
try {
  for (const { name, script, mib } of CASES) {
    const [ours, peers] = [[], []];
    for (let round = 0; round <= ROUNDS; round++) {
      const rates = [mib / (await seconds(replicated, script)), mib / (await seconds(plain, script))];
      // In the first one programs are prepared.
      if (round === 0) continue;
      ours.push(rates[0]);
      peers.push(rates[1]);
    }
    report.add({
      name: `\`${name}\` with replicas`,
      unit: 'MiB/s',
      ours,
      peer: 'without',
      peers,
      wanted: { least: 0.5 },
    });
  }
} finally {
  await Promise.all([replicated.stop(), plain.stop()]);
}
report.end();
