import { DiskPolicy, DrvsError, msg, requireFeature } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import { Actor } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { peopleSettingsOf, setPeopleSetting } from '../access/drvm-people.js';
import { DrvmRow } from '../model/drvm-view.js';
import { PrimaryService } from '../processes/primary.service.js';
import { SpecPush } from '../specs/spec-push.js';

/** The default disk limit of a DRVM's people. It is part of its spec, so it holds while the API is down. */
@Injectable()
export class DiskPolicyService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
    private readonly specs: SpecPush,
  ) {}

  async show(actor: Actor, reference: string): Promise<DiskPolicy> {
    const { request } = await this.primary.authorize(actor, reference, 'view');
    return { defaultLimitMiB: peopleSettingsOf(request).personalDiskMiB ?? null };
  }

  async replace(actor: Actor, reference: string, policy: DiskPolicy): Promise<DiskPolicy> {
    const drvm = await this.primary.authorize(actor, reference, 'manage');
    const { id, name, tenantId, slices } = drvm;
    requireDiskLimits(drvm);
    await this.database.system(async (tx) => {
      await requireNotQuarantined(tx, id);
      await setPeopleSetting(tx, id, 'personalDiskMiB', policy.defaultLimitMiB ?? undefined);
      await this.audit.append(tx, actor, 'account.limit', `drvm/${name}`, tenantId, policy);
    });
    await this.specs.pushAll(slices);
    return policy;
  }
}

/** @throws DrvsError unless the DRVM has an account for each person */
export function requireDiskLimits({ name, dvos, request }: DrvmRow): void {
  requireFeature(dvos, 'slurmJobs');
  if (!peopleSettingsOf(request).accounts)
    throw new DrvsError('StateConflict', msg`the people of ${name} share one account, which owns all files`, {
      hint: 'Give it personal accounts first (`drvs account convert`).',
    });
}
