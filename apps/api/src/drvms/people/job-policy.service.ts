import { DrvsError, QueuePolicy, requireFeature } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import { Actor } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { mergeEdits } from '../../platform/graphql/merge-edits.js';
import { lockPeopleSettings, peopleSettingsOf, setPeopleSetting } from '../access/drvm-people.js';
import { PrimaryService } from '../processes/primary.service.js';
import { SpecPush } from '../specs/spec-push.js';

/** The rules of a DRVM's job queue. They are part of its spec, so they hold while the API is down. */
@Injectable()
export class JobPolicyService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
    private readonly specs: SpecPush,
  ) {}

  async show(actor: Actor, reference: string): Promise<QueuePolicy> {
    const { dvos, request } = await this.primary.authorize(actor, reference, 'view');
    requireFeature(dvos, 'slurmJobs');
    return peopleSettingsOf(request).queue ?? {};
  }

  /** @param base the policy that `given` is an edit of */
  async replace(
    actor: Actor,
    reference: string,
    given: QueuePolicy,
    base?: QueuePolicy,
  ): Promise<QueuePolicy> {
    const { id, name, dvos, tenantId, slices } = await this.primary.authorize(actor, reference, 'manage');
    requireFeature(dvos, 'slurmJobs');
    const stored = await this.database.system(async (tx) => {
      await requireNotQuarantined(tx, id);
      const current = (await lockPeopleSettings(tx, id)).queue ?? {};
      const {
        licenses = [],
        gpusOnlyInJobs,
        ...limits
      } = base ? mergeEdits({ licenses: [], ...current }, base, given) : given;
      const policy = {
        ...limits,
        ...(gpusOnlyInJobs && { gpusOnlyInJobs }),
        ...(licenses.length > 0 && { licenses }),
      };
      requireConsistent(policy);
      await setPeopleSetting(tx, id, 'jobPolicy', Object.keys(policy).length > 0 ? policy : undefined);
      await this.audit.append(tx, actor, 'job.policy', `drvm/${name}`, tenantId, policy);
      return policy;
    });
    await Promise.all(slices.map(({ nodeId }) => this.specs.push(id, nodeId)));
    return stored;
  }
}

function requireConsistent({
  defaultMinutes = 0,
  maxMinutes = defaultMinutes,
  licenses = [],
}: QueuePolicy): void {
  if (defaultMinutes > maxMinutes)
    throw new DrvsError('InvalidInput', 'the default time limit is above the longest one', {
      field: 'defaultMinutes',
    });
  if (new Set(licenses.map(({ name }) => name)).size < licenses.length)
    throw new DrvsError('InvalidInput', 'a license is listed twice', { field: 'licenses' });
}
