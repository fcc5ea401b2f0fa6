// A drained node with a parked slice, and a job that needs it: one that is held, or in the lab one that the drain saved.
import { expect, jest, test } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { isLab } from '../../support/lab.js';
import { untilHolds, untilRunning } from '../../support/stack.js';
import { Member } from '../member.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const OTHER_NODES = ['node1', 'node2'];
/** Too little for a slice. */
const SPARE_MIB = 64;
/** Prints one random number twice, unless it is started again. */
const JOB = 'x=$(date +%N); echo $x; until [ -e /home/stop ]; do sleep 0.2; done; echo $x; srun echo rank';

/** The first group of its site, whose other groups cannot use node3. */
export function parkedSliceTests(site: StoredSite) {
  const { drvs } = site;
  const member = new Member(site, 'pedro');

  const stored = site.store('parked slices', async () => {
    await drvs(
      'drvm create parked --tenant physics --dvos linux --cpu 2 --memory 800Mi --disk 2Gi --nodes node2,node3',
    );
    const job = await member.submit('parked', JOB, '--nodes=2', '--mem=150', ...(isLab ? [] : ['--hold']));
    if (isLab) await member.untilPrinted(job);
    for (const node of OTHER_NODES) {
      const { classes } = await drvs(`node inventory ${node}`);
      const { total, given } = classes.find((each) => each.class === 'memoryMiB');
      await drvs(`node inventory ${node} set memory.reserved=${total - given - SPARE_MIB}Mi`);
    }
    const drain = await drvs('node drain node3 --then save');
    for (const node of OTHER_NODES) await drvs(`node inventory ${node} set memory.reserved=0`);
    return { job, drain };
  });

  test(`its parked slice returns with its node, and the ${isLab ? 'saved job continues' : 'held job runs'} on both`, async () => {
    expect(stored.drain.parked).toMatchObject([{ drvm: 'parked', node: 'node3', isDone: true }]);
    await untilHolds('the job waits', async () =>
      expect(await member.rest('GET', stored.job)).toMatchObject({
        state: 'PENDING',
        reason: isLab ? 'JobSaved' : 'JobHeldUser',
      }),
    );
    await drvs('node restore node3');
    await untilRunning(site.stack, 'parked');
    if (!isLab) await member.rest('POST', `${stored.job}/control`, { action: 'release' });
    await putFile(site.stack, 'parked', '/home/stop', '');
    expect(await member.finish(stored.job)).toMatch(/^(\d+\n)\1rank\nrank\n$/);
  });
}
