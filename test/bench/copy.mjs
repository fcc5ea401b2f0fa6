// `drvs cp -r` of 3,000 small files against the same tree piped through the DRVM's tar, in both directions.

import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack } from './support/stack.mjs';

const FILES = 3_000;
const ROUNDS = 3;
const report = new Report();
const stack = await startStack(1);

const seconds = (script) => timeScript(stack, script);

async function compare(name, own, peer) {
  const ours = [];
  const peers = [];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await seconds(own(round)));
    peers.push(await seconds(peer(round)));
  }
  report.add({ name, unit: 's', ours, peer: 'tar', peers, wanted: { most: 2 } });
}

try {
  for (let n = 0; n < FILES; n++) {
    const directory = join(stack.folder, `tree/${n % 30}`);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, `${n}.dat`), randomBytes(1_000));
  }
  await stack.rest('POST', '/tenants', { name: 'bench' });
  await seconds('drvs drvm create lab --tenant bench --cpu 1 --memory 512Mi --disk 1Gi');
  for (let round = 0; round < ROUNDS; round++)
    await seconds(`mkdir tar${round}; drvs run lab /bin/mkdir /tar${round}`);
  await compare(
    '`drvs cp -r` of 3,000 files of 1 kB into a DRVM',
    (round) => `drvs cp -r tree lab:/cp${round}`,
    (round) => `tar -cf - tree | drvs run lab -i /bin/tar -xf - -C /tar${round}`,
  );
  await compare(
    '`drvs cp -r` of 3,000 files of 1 kB out of a DRVM',
    (round) => `drvs cp -r lab:/cp${round} cp${round}`,
    (round) => `drvs run lab /bin/tar -cf - -C /tar${round} tree | tar -xf - -C tar${round}`,
  );
  await seconds('diff -r tree cp0; diff -r tree tar0/tree');
} finally {
  await stack.stop();
}
report.end();
