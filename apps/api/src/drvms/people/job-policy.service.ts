import { DrvsError, msg, PREEMPTIBLE_QOS, QueuePolicy, requireFeature } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import { Actor } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { mergeEdits } from '../../platform/graphql/merge-edits.js';
import { lockPeopleSettings, peopleSettingsOf, setPeopleSetting } from '../access/drvm-people.js';
import { PrimaryService } from '../processes/primary.service.js';
import { specifiedDrvm } from '../specs/container-spec.js';
import { requireQueueRelease } from '../specs/queue-release.js';
import { SpecPush } from '../specs/spec-push.js';

const NO_LISTS: QueuePolicy = { licenses: [], partitions: [], qos: [], gpuTypes: [] };
/** Each slice's spec carries the policy. */
const MAX_POLICY_BYTES = 128 * 1_024;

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
      const edited = base
        ? mergeEdits({ ...NO_LISTS, ...current }, { ...NO_LISTS, ...base }, { ...NO_LISTS, ...given })
        : given;
      const policy: QueuePolicy = Object.fromEntries(
        Object.entries(edited).filter(([, value]) => isSet(value)),
      );
      await this.store(tx, actor, { id, name, tenantId }, policy);
      return policy;
    });
    await this.specs.pushAll(slices);
    return stored;
  }

  /** The caller has checked the rights and locked the DRVM, and pushes the specs after the commit. @throws DrvsError */
  async store(
    tx: Transaction,
    actor: Actor,
    { id, name, tenantId }: { id: string; name: string; tenantId: string },
    policy: QueuePolicy,
  ): Promise<void> {
    requireConsistent(policy);
    for (const { node, containerVersion } of (await specifiedDrvm(tx, id)).slices)
      requireQueueRelease(policy, node.name, [node.agentVersion, containerVersion]);
    await setPeopleSetting(tx, id, 'jobPolicy', Object.keys(policy).length > 0 ? policy : undefined);
    await this.audit.append(tx, actor, 'job.policy', `drvm/${name}`, tenantId, policy);
  }
}

const isSet = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 : (value ?? false) !== false;

const repeatedIn = (names: readonly string[]): string | undefined =>
  names.toSorted().find((name, position, sorted) => name === sorted[position + 1]);

function requireConsistent(policy: QueuePolicy): void {
  const { licenses = [], partitions = [], qos = [], gpuTypes = [] } = policy;
  for (const terms of [policy, ...partitions]) {
    const { defaultMinutes = 0, maxMinutes = policy.maxMinutes ?? defaultMinutes } = terms;
    if (defaultMinutes > maxMinutes)
      throw new DrvsError('InvalidInput', 'the default time limit is above the longest one', {
        field: 'defaultMinutes',
      });
  }
  if (new Set(licenses.map(({ name }) => name)).size < licenses.length)
    throw new DrvsError('InvalidInput', 'a license is listed twice', { field: 'licenses' });
  const lists = [
    ['partitions', partitions.flatMap(({ name, aliases = [] }) => [name, ...aliases])],
    ['qos', qos.map(({ name }) => name.toLowerCase())],
    ['gpuTypes', gpuTypes.map(({ name }) => name)],
    ['gpuTypes', gpuTypes.flatMap(({ gpus }) => gpus)],
  ] as const;
  for (const [field, names] of lists) {
    const name = repeatedIn(names);
    if (name !== undefined)
      throw new DrvsError('InvalidInput', msg`${name} is listed twice`, {
        field,
        hint: 'Remove or rename one of the two.',
      });
  }
  if (partitions.filter(({ isDefault }) => isDefault).length > 1)
    throw new DrvsError('InvalidInput', 'only one partition can be the default', { field: 'partitions' });
  const defaults = qos.filter(({ isDefault }) => isDefault);
  if (defaults.length > 1 || defaults[0]?.name.toLowerCase() === PREEMPTIBLE_QOS)
    throw new DrvsError('InvalidInput', 'only one QOS can be the default, and `preemptible` cannot', {
      field: 'qos',
    });
  if (JSON.stringify(policy).length > MAX_POLICY_BYTES)
    throw new DrvsError('InvalidInput', 'the policy is larger than 128 KiB', {
      hint: 'Choose the nodes of large partitions by their features.',
    });
}
