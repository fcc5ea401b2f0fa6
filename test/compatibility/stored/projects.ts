// Projects, disk limits of accounts, and a token that is limited to one DRVM.
import { expect, jest, test } from '@jest/globals';
import { untilHolds } from '../../support/stack.js';
import type { Member } from '../member.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

/** @param drvm with personal accounts, which an earlier group creates for `owner` */
export function projectTests(site: StoredSite, drvm: string, owner: Member) {
  const { drvs } = site;
  const projects = () => drvs(`project list ${drvm}`);

  const stored = site.store('projects', async () => {
    await drvs(`project set ${drvm} optics --members ${owner.name} --cpu-hours 5000 --gpu-hours 200`);
    await drvs(`project set ${drvm} spent --members ${owner.name} --cpu-hours 0`);
    await owner.finish(await owner.submit(drvm, 'sleep 1', '--account=optics'));
    const waiting = await owner.submit(drvm, 'echo $SLURM_JOB_ACCOUNT', '--account=spent');
    await drvs(`account limit ${drvm} ${owner.name} --disk 700Mi`);
    return {
      waiting,
      projects: await projects(),
      diskLimits: await drvs(`account limit ${drvm} --disk 500Mi`),
      token: (await drvs(`token create limited --drvm ${drvm} --access view`)).token,
    };
  });

  test('its projects keep their members, budgets and hours', async () => {
    expect(stored.projects).toMatchObject([{ name: 'optics' }, { name: 'spent' }]);
    const current = await projects();
    expect(current).toMatchObject(stored.projects.map(({ chargedCpuHours: _, ...terms }) => terms));
    // The owner's jobs of earlier tests were charged to it too.
    expect(current[0].chargedCpuHours).toBeGreaterThanOrEqual(stored.projects[0].chargedCpuHours);
    expect(stored.projects[0].chargedCpuHours).toBeGreaterThan(0);
  });

  test('its job waits until its project has a budget', async () => {
    await untilHolds('the job waits', async () =>
      expect(await owner.rest('GET', stored.waiting)).toMatchObject({ reason: 'AssocGrpCPUMinutesLimit' }),
    );
    await drvs(`project set ${drvm} spent --cpu-hours 10`);
    expect(await owner.finish(stored.waiting)).toBe('spent\n');
  });

  test('its disk limits of accounts are kept', async () => {
    expect(await drvs(`account limit ${drvm}`)).toMatchObject(stored.diskLimits);
    expect(await site.stack.list(`drvms/${drvm}/accounts`)).toContainEqual(
      expect.objectContaining({ name: owner.name, diskLimitMiB: 700 }),
    );
  });

  test('its limited token reaches only its DRVM', async () => {
    expect((await site.rest('GET', 'drvms', undefined, stored.token)).items).toMatchObject([{ name: drvm }]);
  });
}
