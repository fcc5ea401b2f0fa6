// The books of the cluster, once its work is done.
import { readFileSync } from 'node:fs';
import { expect } from '@jest/globals';
import { dataFolder } from '../../../apps/cli/src/stack/data-folder.js';
import { databaseUrl } from '../../../apps/cli/src/stack/postgres.js';
import { expectInventoryOfSlices } from '../../support/ledger.js';
import { sql } from '../../support/sql.js';
import { stack } from '../interactive/site.js';
import { drvs } from '../people/lab.js';

export const allocations = async () =>
  (await stack.list('allocations'))
    .map(
      ({ drvm, node, cpu, memoryMiB, diskGiB }) =>
        `${drvm} on ${node}: ${cpu} CPUs, ${memoryMiB} MiB, ${diskGiB} GiB`,
    )
    .sort();

/** @param first the allocations at the beginning */
export async function expectSoundLedger(first) {
  expect(await allocations()).toEqual(first);
  const { stackFile, databasePasswordFile } = dataFolder(stack.data);
  const url = await databaseUrl(
    databasePasswordFile,
    JSON.parse(readFileSync(stackFile, 'utf8')).database.port,
  );
  await expectInventoryOfSlices((text) => sql(url, text));
  const [lent, borrowed] = await Promise.all(['idle', 'lab'].map((name) => drvs(`job loans ${name}`)));
  expect(borrowed).toEqual(lent.map((loan) => ({ ...loan, side: 'borrowed', currentMiB: 0 })));
}
