// A DRVM's offer of idle room, and the record of a loan to a preemptible job.
import { expect, jest, test } from '@jest/globals';
import { eventually } from '../../support/stack.js';
import { Member } from '../member.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

export function loanTests(site: StoredSite) {
  const { drvs } = site;
  const member = new Member(site, 'luis');
  const loans = async () => ({
    lent: await site.stack.list('drvms/lender/job-loans'),
    borrowed: await site.stack.list('drvms/borrower/job-loans'),
  });

  /** Fills the borrower with one job, and runs another that fits only on a loan. */
  async function borrow() {
    const filler = await member.submit(
      'borrower',
      'until [ -e lent ]; do sleep 0.2; done; rm lent',
      '--mem=250',
    );
    await member.finish(
      await member.submit('borrower', 'sleep 1; touch lent', '--mem=150', '--qos=preemptible'),
    );
    await member.finish(filler);
    return eventually('the loan is returned', async () => {
      const now = await loans();
      return now.lent.every(({ currentMiB }) => currentMiB === 0) && now;
    });
  }

  const stored = site.store('loans', async () => {
    for (const name of ['lender', 'borrower'])
      await drvs(`drvm create ${name} --tenant physics --dvos linux --cpu 2 --memory 512Mi --nodes node2`);
    await drvs('job policy lender --lend-idle 100s');
    return borrow();
  });

  test('its loan is counted on both sides, and its lender lends again', async () => {
    expect(stored).toMatchObject({ lent: [{ side: 'lent' }], borrowed: [{ side: 'borrowed' }] });
    expect(await loans()).toMatchObject(stored);
    expect((await borrow()).lent).not.toEqual(stored.lent);
  });
}
