import { setTimeout as delay } from 'node:timers/promises';
import { type AdoptedDrvm, DrvsError, type Localizable, msg, textsFields } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { findTenant, Name } from '../../identity/tenants/tenants.service.js';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { CAPACITY_EXCEEDED, EXCLUSIVITY_VIOLATED, sqlState } from '../../platform/database/sql-state.js';
import { isPresent } from '../../platform/resources/parking.js';
import { AGENT_CALL, describeCopy } from '../pool/stored-copy.js';
import { abandonOrphans, requireNothingUnderWay } from '../slice-changes/change-records.js';
import { findSpecifiedDrvm, type SpecifiedDrvm, specOf } from '../specs/container-spec.js';
import { rollBackAdoptedMove } from './adopted-move.js';
import { resumeAdoptedResize } from './adopted-resize.js';
import { type Candidate, planAdoption } from './adoption-plan.js';
import { type Adoption, writeAdoption } from './adoption-writes.js';
import { CopyVerdicts } from './copy-verdicts.js';
import { parkedSlicesIn } from './parked-slices.js';
import { findQuarantined } from './quarantine.service.js';

const START_WAIT_MS = 30_000;
const POLL_MS = 250;

export const AdoptionRequest = z.strictObject({
  tenant: z
    .string()
    .max(100)
    .optional()
    .describe('For a DRVM that the database does not have; by default its former one'),
  name: Name.optional().describe('By default its former one'),
  partial: z.boolean().default(false).describe('Leave out the slices on nodes that are not connected'),
});
export type AdoptionRequest = z.infer<typeof AdoptionRequest>;

/** Brings a quarantined DRVM back under management, as its nodes have it. Its processes keep running. */
@Injectable()
export class AdoptionService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly links: AgentLinks,
    private readonly secrets: SecretBox,
    private readonly verdicts: CopyVerdicts,
    private readonly operations: OperationsService,
  ) {}

  async adopt(actor: Actor, reference: string, request: AdoptionRequest): Promise<AdoptedDrvm> {
    requirePermission(actor, 'node:write');
    const rows = await findQuarantined(this.database.unrestricted, reference);
    const { drvmId } = rows[0]!;
    await this.#untilNotStarting(drvmId);
    const recorded = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    const { copies, empty, fileless } = await this.#survey(
      drvmId,
      [...rows, ...(recorded?.slices ?? [])].map(({ node }) => node.name),
    );
    const plan = planAdoption(reference, recorded, copies, [...empty.keys()]);
    for (const copy of copies)
      if (!copy.hasFiles && !copy.extents && !plan.members.includes(copy)) empty.set(copy.node, copy.nodeId);
    const wiped = plan.missing.flatMap(({ index, node }) =>
      empty.has(node) ? [{ index, nodeId: empty.get(node)! }] : [],
    );
    const away = plan.latest ? plan.missing.flatMap(({ node }) => (empty.has(node) ? [] : [node])) : [];
    const parked: Adoption['parked'] = [];
    const { slices: parkedSlices, unknownGiB } = parkedSlicesIn(plan, recorded);
    for (const slice of parkedSlices) {
      const node = await this.#node(slice.nodeName);
      if (node) parked.push({ ...slice, nodeId: node.id });
      else away.push(slice.nodeName);
    }
    const resize: Adoption['resize'] = [];
    for (const change of plan.latest?.definition?.resize ?? []) {
      const node = await this.#node(change.node);
      if (away.includes(change.node)) continue;
      if (node) resize.push({ ...change, nodeId: node.id });
      else if (change.kind === 'add') away.push(change.node);
    }
    if (away.length > 0 && !request.partial) {
      throw new DrvsError(
        'NodeUnreachable',
        msg`${reference} also has slices on ${away.join(', ')}, which cannot be reached`,
        {
          hint: msg`Start or enrol those agents; or go without them: \`drvs quarantine adopt ${reference} --partial\`.`,
        },
      );
    }
    if (unknownGiB > 0 && !request.partial) {
      throw new DrvsError(
        'StateConflict',
        msg`${reference} also has parked or fenced slices with ${unknownGiB} GiB of disk, whose nodes are not known`,
        {
          hint: msg`Go without them (\`drvs quarantine adopt ${reference} --partial\`), and then resize it.`,
        },
      );
    }
    const name = request.name ?? recorded?.name ?? plan.primary.spec.drvmName;
    const tenant = await this.#tenant(name, request.tenant, recorded, plan.latest?.definition?.tenant);
    const kept = [...plan.members, ...wiped];
    const leftovers = fileless.filter(
      ({ nodeId, sliceIndex }) =>
        !kept.some((slice) => slice.nodeId === nodeId && slice.index === sliceIndex),
    );
    const adoption = {
      ...plan,
      drvmId,
      name,
      tenantId: tenant.id,
      recorded,
      wiped,
      parked,
      resize,
      leftovers,
    };
    const warnings = await this.database
      .system((tx) => this.#write(tx, actor, adoption))
      .catch((error: unknown) => {
        if (sqlState(error) !== CAPACITY_EXCEEDED && sqlState(error) !== EXCLUSIVITY_VIOLATED) throw error;
        throw new DrvsError(
          'InsufficientResources',
          msg`the database gives the resources of ${name} on ${plan.members.map(({ node }) => node).join(', ')} to other DRVMs`,
          {
            hint: 'First adopt the DRVMs that have moved, and delete those that no longer exist (`drvs drvm list`).',
            cause: error,
          },
        );
      });
    const drvm = (await findSpecifiedDrvm(this.database.unrestricted, drvmId))!;
    warnings.push(
      ...away.map((node) => msg`its slice on ${node} was left out`),
      ...(unknownGiB > 0 ? [msg`slices with ${unknownGiB} GiB of disk were left out`] : []),
      ...(await this.#pushSpecs(drvm)),
    );
    const nodes = drvm.slices.flatMap(({ node, leaving }) => (leaving ? [] : node.name));
    return { drvmId, name, tenant: tenant.name, nodes, ...textsFields('warning', warnings) };
  }

  #node(name: string): Promise<{ id: string } | null> {
    return this.database.unrestricted.node.findUnique({ where: { name }, select: { id: true } });
  }

  /** Before the node with its files had reported, reconciliation may have begun to start the DRVM where it once was. */
  async #untilNotStarting(drvmId: string): Promise<void> {
    for (let waitedMs = 0; waitedMs < START_WAIT_MS; waitedMs += POLL_MS) {
      const starts = await this.database.unrestricted.operation.count({
        where: { drvmId, kind: 'drvm.start', state: { in: ['queued', 'running'] } },
      });
      if (starts === 0) return;
      await delay(POLL_MS);
    }
  }

  /** Asks these nodes, and all that their specs name. `empty`: ids, by name, of those that responded without a usable copy. */
  async #survey(
    drvmId: string,
    nodes: readonly string[],
  ): Promise<{ copies: Candidate[]; empty: Map<string, string>; fileless: Adoption['leftovers'] }> {
    const copies: Candidate[] = [];
    const empty = new Map<string, string>();
    const fileless: Adoption['leftovers'] = [];
    const names = new Set(nodes);
    for (const node of names) {
      const row = await this.#node(node);
      const agent = row && (await this.links.reach(row.id, node).catch(() => null));
      const copy = agent ? await describeCopy(agent, drvmId) : undefined;
      if (!row || copy === undefined) continue;
      if (copy && !copy.hasFiles && !copy.extents && copy.index !== null)
        fileless.push({ nodeId: row.id, sliceIndex: copy.index });
      if (!copy?.spec) {
        empty.set(node, row.id);
        continue;
      }
      const { spec } = copy;
      const verdict = await this.verdicts.judge({
        drvmId,
        nodeId: row.id,
        generation: spec.generation,
        copy,
      });
      if (verdict === 'erase') continue;
      copies.push({ ...copy, spec, node, nodeId: row.id, reason: verdict === 'current' ? null : verdict });
      for (const { nodeName } of spec.peers) names.add(nodeName);
    }
    return { copies, empty, fileless };
  }

  async #tenant(
    name: string,
    asked: string | undefined,
    recorded: SpecifiedDrvm | null,
    former: string | undefined,
  ): Promise<{ id: string; name: string }> {
    const { unrestricted } = this.database;
    const reference = asked ?? recorded?.tenantId;
    const tenant =
      reference === undefined
        ? await unrestricted.tenant.findUnique({ where: { name: former ?? '' } })
        : await findTenant(unrestricted, reference);
    if (!tenant) {
      throw new DrvsError(
        'InvalidInput',
        former
          ? msg`${name} belonged to the department ${former}, which the database does not have`
          : msg`the nodes do not know the department of ${name}`,
        {
          field: 'tenant',
          hint: msg`Create it (\`drvs tenant create\`), or name one: \`drvs quarantine adopt ${name} --tenant DEPARTMENT\`.`,
        },
      );
    }
    if (!recorded || recorded.tenantId === tenant.id) return tenant;
    throw new DrvsError('InvalidInput', msg`${name} belongs to ${recorded.tenant.name}`, {
      field: 'tenant',
      hint: 'Leave the department out.',
    });
  }

  async #write(tx: Transaction, actor: Actor, adoption: Adoption): Promise<Localizable[]> {
    const { drvmId, name, tenantId, recorded, members } = adoption;
    await tx.$queryRaw`SELECT 1 FROM quarantined_copy WHERE drvm_id = ${drvmId}::uuid ORDER BY node_id FOR UPDATE`;
    const [now] = await tx.$queryRaw<
      { generation: number }[]
    >`SELECT generation FROM drvm WHERE id = ${drvmId}::uuid FOR UPDATE`;
    // A change that was open in the dump cannot be rolled back while the DRVM is quarantined.
    if (adoption.latest) await abandonOrphans(tx, drvmId);
    await requireNothingUnderWay(tx, drvmId, null);
    if (now?.generation !== recorded?.generation)
      throw new DrvsError('StateConflict', msg`${name} was changed meanwhile`, { hint: 'Try again.' });
    if (await tx.drvm.count({ where: { tenantId, name, id: { not: drvmId } } })) {
      throw new DrvsError('AlreadyExists', msg`the department has another DRVM named ${name}`, {
        field: 'name',
        hint: msg`Choose a name: \`drvs quarantine adopt ${drvmId} --name NAME\`.`,
      });
    }
    await requireFreeNumber(tx, adoption);
    const warnings = await writeAdoption(tx, this.secrets, adoption);
    warnings.push(...(await rollBackAdoptedMove(tx, adoption, actorLabel(actor))));
    if (await resumeAdoptedResize(tx, this.operations, actor, adoption))
      warnings.push(msg`its unfinished resize is being completed`);
    await this.audit.append(tx, actor, 'quarantine.adopt', `drvm/${name}`, tenantId, {
      drvmId,
      nodes: members.map(({ node }) => node),
    });
    return warnings;
  }

  /** A container whose certificate is no longer trusted is stopped, so that reconciliation starts it with a new one. */
  async #pushSpecs(drvm: SpecifiedDrvm): Promise<Localizable[]> {
    const warnings: Localizable[] = [];
    for (const { nodeId, node, index, host, certificate } of drvm.slices.filter(isPresent)) {
      // A resumed resize starts or removes a slice that has no container.
      if (host === null) continue;
      try {
        const agent = await this.links.reach(nodeId, node.name);
        if (certificate === null) await agent.call('drvm.stop', { drvmId: drvm.id }, AGENT_CALL);
        else await agent.call('drvm.update', specOf(drvm, index), AGENT_CALL);
      } catch (error) {
        warnings.push(msg`${node.name} gets its spec later: ${DrvsError.from(error).texts.message}`);
      }
    }
    return warnings;
  }
}

/** The files of a linux DRVM belong to the host uids of its number, so it cannot take another. */
async function requireFreeNumber(tx: Transaction, { drvmId, name, latest }: Adoption): Promise<void> {
  if (!latest?.linux) return;
  const other = await tx.drvm.findFirst({
    where: { linuxNumber: latest.linux.number, id: { not: drvmId } },
    select: { name: true, tenant: { select: { name: true } } },
  });
  if (!other) return;
  const reference = `${other.tenant.name}~${other.name}`;
  throw new DrvsError('StateConflict', msg`${reference} has the same host uids as ${name}`, {
    hint: msg`Back up ${reference} and delete it, adopt ${name}, then restore the backup. Nothing was changed.`,
  });
}
