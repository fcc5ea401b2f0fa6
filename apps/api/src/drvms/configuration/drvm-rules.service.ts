import { type DrvmRulesView, DrvsError, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { type DrvmRow, findDrvm, findLockedDrvm } from '../model/drvm-view.js';
import { clusterSnapshot } from '../placement/cluster-snapshot.js';
import type { Affinities } from '../placement/placement-terms.js';
import { nodeTermsOf } from '../placement/placement-terms.js';
import { resolveAffinities } from '../placement/placement-writes.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import {
  type AffinityRule,
  brokenRules,
  contradictionIn,
  type DrvmRulesChange,
  type RuledOther,
} from './drvm-rules.js';

/** What binds the nodes of a DRVM, changed as it runs: it holds for what comes from then on, and a balance repairs the rest. */
@Injectable()
export class DrvmRules {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  async show(actor: Actor, reference: string): Promise<DrvmRulesView> {
    requirePermission(actor, 'drvm:read');
    const { id } = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    return this.#view(actor, id);
  }

  /**
   * Nothing is moved. A placement that is decided at this moment may not know of it yet: what it breaks is reported and
   * repaired like any other violation.
   * @throws DrvsError InvalidInput for rules that contradict each other; StaleGeneration
   */
  async change(
    actor: Actor,
    reference: string,
    change: DrvmRulesChange,
    generation: number | null,
  ): Promise<DrvmRulesView> {
    requirePermission(actor, 'drvm:write');
    const { id } = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    const named = await resolveAffinities(this.database, actor, change);
    await this.database.system(async (tx) => {
      // One change of affinities at a time: each sees what those before it bind.
      await tx.$queryRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.affinities'))::text`;
      const drvm = await findLockedDrvm(tx, id, generation);
      if (change.affinity ?? change.antiAffinity) await writeAffinities(tx, drvm, change, named);
      const { affinity: _, antiAffinity: __, ...terms } = change;
      await drvmRepository.revise(tx, id, { request: { ...(drvm.request as object), ...toJson(terms) } });
      await recordEvent(tx, {
        kind: 'drvm.rules-changed',
        ...aboutDrvm(drvm),
        text: `${actorLabel(actor)} changed the placement rules of ${drvm.name}: ${Object.keys(change).join(', ')}`,
        data: { by: actorLabel(actor) },
      });
      await this.audit.append(tx, actor, 'drvm.rules', `drvm/${drvm.name}`, drvm.tenantId, { change });
    });
    return this.#view(actor, id);
  }

  async #view(actor: Actor, id: string): Promise<DrvmRulesView> {
    const { drvm, own, others, nodes } = await this.database.system(async (tx) => {
      const row = await findDrvm(tx, id);
      const rules = await tx.drvmAffinity.findMany({
        where: { OR: [{ drvmId: id }, { otherId: id, kind: 'apart' }] },
      });
      return {
        drvm: row,
        own: rules.filter(({ drvmId }) => drvmId === id),
        others: rules.map(({ drvmId, otherId, kind }) => ({
          id: drvmId === id ? otherId : drvmId,
          kind: kind as RuledOther['kind'],
        })),
        nodes: await clusterSnapshot(
          tx,
          row.slices.map(({ nodeId }) => nodeId),
        ),
      };
    });
    const nameOf = await this.#names(
      actor,
      drvm,
      others.map((other) => other.id),
    );
    const terms = nodeTermsOf(drvm.request);
    const named = (kind: string): string[] =>
      own
        .filter((rule) => rule.kind === kind)
        .map(({ otherId }) => nameOf(otherId))
        .sort();
    const ruled = [...new Map(others.map((other) => [`${other.id}/${other.kind}`, other])).values()];
    return {
      drvm: drvm.name,
      drvmId: id,
      affinity: named('together'),
      antiAffinity: named('apart'),
      ...terms,
      broken: brokenRules(
        terms,
        ruled.map((other) => ({ ...other, name: nameOf(other.id) })),
        nodes,
      ),
      generation: drvm.generation,
    };
  }

  /** Whose name the actor may not see keeps it. */
  async #names(actor: Actor, drvm: DrvmRow, ids: readonly string[]): Promise<(id: string) => string> {
    const rows = await this.database.as(actor, (tx) =>
      tx.drvm.findMany({
        where: { id: { in: [...new Set(ids)] } },
        select: { id: true, name: true, tenantId: true, tenant: { select: { name: true } } },
      }),
    );
    const names = new Map(
      rows.map(({ id, name, tenantId, tenant }) => [
        id,
        tenantId === drvm.tenantId ? name : `${tenant.name}~${name}`,
      ]),
    );
    return (id) => names.get(id) ?? 'a DRVM of another department';
  }
}

async function writeAffinities(
  tx: Transaction,
  drvm: DrvmRow,
  { affinity, antiAffinity }: DrvmRulesChange,
  named: Affinities,
): Promise<void> {
  const before = await tx.drvmAffinity.findMany({ where: { drvmId: drvm.id } });
  const kept = (kind: string): string[] =>
    before.filter((rule) => rule.kind === kind).map(({ otherId }) => otherId);
  const together = affinity === undefined ? kept('together') : named.together;
  const apart = antiAffinity === undefined ? kept('apart') : named.apart;
  if ([...together, ...apart].includes(drvm.id)) {
    throw new DrvsError(
      'InvalidInput',
      msg`${drvm.name} cannot have an affinity or anti-affinity to itself`,
      {
        field: together.includes(drvm.id) ? 'affinity' : 'antiAffinity',
      },
    );
  }
  if (together.some((id) => apart.includes(id))) {
    throw new DrvsError('InvalidInput', 'a DRVM is named in both affinity and antiAffinity', {
      field: affinity === undefined ? 'antiAffinity' : 'affinity',
      hint: 'Give both lists, and name the DRVM in only one.',
    });
  }
  const rules: AffinityRule[] = [
    ...together.map((otherId) => ({ drvmId: drvm.id, otherId, kind: 'together' })),
    ...apart.map((otherId) => ({ drvmId: drvm.id, otherId, kind: 'apart' })),
  ];
  await tx.drvmAffinity.deleteMany({ where: { drvmId: drvm.id } });
  await tx.drvmAffinity.createMany({ data: rules.map((rule) => ({ ...rule, tenantId: drvm.tenantId })) });
  const all = await tx.drvmAffinity.findMany({ select: { drvmId: true, otherId: true, kind: true } });
  if (contradictionIn(all, drvm.id) === null) return;
  throw new DrvsError(
    'InvalidInput',
    'the rules contradict each other: two DRVMs would be both together and apart',
    {
      field: affinity === undefined ? 'antiAffinity' : 'affinity',
      hint: 'Affinity is transitive. See `drvs drvm rules` for each DRVM.',
    },
  );
}
