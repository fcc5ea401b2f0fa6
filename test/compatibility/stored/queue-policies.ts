// A queue's policy, and a job with a license and a scratch disk that the release's `down` suspends.
import { beforeAll, expect, jest, test } from '@jest/globals';
import { untilHolds } from '../../support/stack.js';
import type { Member } from '../member.js';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

const SCRATCH_JOB = `cd $TMPDIR; exec 3>open; echo early >&3; head -c 3M /dev/urandom >data; md5sum data
  until [ -e $HOME/stop ]; do sleep 0.5; done
  md5sum data; echo late >&3; cat open; ! fallocate -l 100M more`;

/** @param drvm of two CPUs, which an earlier group creates for `owner` */
export function queuePolicyTests(site: ReleaseStack, drvm: string, owner: Member) {
  let policy: object;
  let running: string;
  let waiting: string;

  beforeAll(async () => {
    policy = await site.drvs(
      `job policy ${drvm} --default-time 1h --max-time 2h --max-queued 9 --outside-memory 150Mi --licenses matlab:1`,
    );
    running = await owner.submit(drvm, SCRATCH_JOB, '--licenses=matlab', '--tmp=64M');
    await owner.untilPrinted(running);
    waiting = await owner.submit(drvm, 'squeue -h -j $SLURM_JOB_ID -o %l', '--licenses=matlab');
  });

  test("its queue's policy is enforced, and its running job still holds the only license", async () => {
    expect(await site.drvs(`job policy ${drvm}`)).toMatchObject(policy);
    await expect(owner.submit(drvm, 'true', '--time=3:00:00')).rejects.toThrow('The longest is 02:00:00');
    await untilHolds('the second job waits', async () =>
      expect(await owner.rest('GET', waiting)).toMatchObject({ state: 'PENDING', reason: 'Licenses' }),
    );
  });

  test("its job's scratch disk keeps its files and its size, and then the waiting job runs with the default time limit", async () => {
    await owner.run(drvm, 'touch stop');
    expect(await owner.finish(running)).toMatch(/^(\w{32} {2}data\n)\1early\nlate\n.*No space left/);
    expect(await owner.finish(waiting)).toBe('1:00:00\n');
  });
}
