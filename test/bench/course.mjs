// A course of `linux` DRVMs until all are ready, handed out and collected. Needs root.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { ROOT, startStackFrom, words } = await source('test/support/stack.ts');

const PEOPLE = 200;
const MAX_MS_PER_DRVM = 42;

/** @returns milliseconds for each DRVM, by step */
async function measure() {
  const stack = await startStackFrom(ROOT, words('--no-demo --no-portal --nodes 2'));
  const file = (name) => join(stack.data, '..', name);
  const timed = async (line) => {
    const begun = performance.now();
    await stack.json(...words(line));
    return (performance.now() - begun) / PEOPLE;
  };
  try {
    await stack.rest('POST', 'tenants', { name: 'bench' });
    const body = { dvos: 'linux', cpu: 0.5, memoryMiB: 512, diskGiB: 1 };
    await stack.rest('POST', 'templates', { name: 'small', tenant: 'bench', body });
    writeFileSync(
      file('roster'),
      ['username', ...Array.from({ length: PEOPLE }, (_, at) => `s${at}`)].join('\n'),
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
for (const [name, ms] of Object.entries(await measure()))
  report.add({ name, unit: 'ms per DRVM', ours: [ms], wanted: { most: MAX_MS_PER_DRVM } });
report.end();
