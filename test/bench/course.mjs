// A course of `linux` DRVMs until all are ready, handed out and collected, against release 0.2.0, which gets fewer. Needs root.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { ROOT, startStackFrom, words } = await source('test/support/stack.ts');
const { releaseCheckout } = await source('test/compatibility/release.ts');

/** @returns milliseconds for each DRVM, by step */
async function measure(checkout, people) {
  const stack = await startStackFrom(checkout, words('--no-demo --no-portal --nodes 2'));
  const file = (name) => join(stack.data, '..', name);
  const timed = async (line) => {
    const begun = performance.now();
    await stack.json(...words(line));
    return (performance.now() - begun) / people;
  };
  try {
    await stack.rest('POST', 'tenants', { name: 'bench' });
    const body = { dvos: 'linux', cpu: 0.5, memoryMiB: 512, diskGiB: 1 };
    await stack.rest('POST', 'templates', { name: 'small', tenant: 'bench', body });
    writeFileSync(
      file('roster'),
      ['username', ...Array.from({ length: people }, (_, at) => `s${at}`)].join('\n'),
    );
    return {
      'creating a course of 200': await timed(
        `course create big --template small --roster ${file('roster')} --no-invitations`,
      ),
      'handing out a file to 200': await timed(`course hand-out big ${file('roster')}`),
      'collecting from 200': await timed(`course collect big -o ${file('big.zip')}`),
    };
  } finally {
    await stack.stop();
  }
}

const report = new Report();
const ours = await measure(ROOT, 200);
const peers = await measure(await releaseCheckout('0.2.0'), 10);
for (const name of Object.keys(ours))
  report.add({
    name,
    unit: 'ms per DRVM',
    ours: [ours[name]],
    peer: '0.2.0',
    peers: [peers[name]],
    wanted: { most: 0.1 },
  });
report.end();
