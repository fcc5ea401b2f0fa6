// A queue's policy and, in the lab, a job with a license and a scratch disk that the release's `down` suspends.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { isLab, labTest } from '../../support/lab.js';
import { untilHolds } from '../../support/stack.js';
import type { Member } from '../member.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const SCRATCH_JOB = `cd $TMPDIR; exec 3>open; echo early >&3; head -c 3M /dev/urandom >data; md5sum data
  until [ -e $HOME/stop ]; do sleep 0.5; done
  md5sum data; echo late >&3; cat open; ! fallocate -l 100M more`;

/** @param drvm of two CPUs, which an earlier group creates for `owner` */
export function queuePolicyTests(site: StoredSite, drvm: string, owner: Member) {
  const policy = site.store('queue policy', () =>
    site.drvs(
      `job policy ${drvm} --default-time 1h --max-time 2h --max-queued 9 --outside-memory 150Mi --licenses matlab:1`,
    ),
  );
  const submitLicensed = () => owner.submit(drvm, 'squeue -h -j $SLURM_JOB_ID -o %l', '--licenses=matlab');
  let running: string;
  let waiting: string;

  if (isLab)
    beforeAll(async () => {
      running = await owner.submit(drvm, SCRATCH_JOB, '--licenses=matlab', '--tmp=64M');
      await owner.untilPrinted(running);
      waiting = await submitLicensed();
    });

  labTest(
    'its running job still holds the only license, and its scratch disk keeps its files and its size',
    async () => {
      await untilHolds('the second job waits', async () =>
        expect(await owner.rest('GET', waiting)).toMatchObject({ state: 'PENDING', reason: 'Licenses' }),
      );
      await owner.run(drvm, 'touch stop');
      expect(await owner.finish(running)).toMatch(/^(\w{32} {2}data\n)\1early\nlate\n.*No space left/);
    },
  );

  test("its queue's policy is enforced, and gives a job its license and the default time limit", async () => {
    expect(await site.drvs(`job policy ${drvm}`)).toMatchObject(policy);
    await expect(owner.submit(drvm, 'true', '--time=3:00:00')).rejects.toThrow('The longest is 02:00:00');
    expect(await owner.finish(waiting ?? (await submitLicensed()))).toBe('1:00:00\n');
  });
}
