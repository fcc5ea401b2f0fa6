import { isDeepStrictEqual } from 'node:util';
import { capabilitiesOf } from '@drvs/contracts';
import type { ResizedSlice } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { OperationsService } from '../../operations/operations.service.js';
import { actorLabel, SYSTEM } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { type DrvmRow, findDrvm, lockDrvm, onDrvm } from '../model/drvm-view.js';
import { clusterSnapshot } from '../placement/cluster-snapshot.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { requireNothingUnderWay } from '../slice-changes/change-records.js';
import { ceilingOf, findSpecifiedDrvm, guaranteedOf } from '../specs/container-spec.js';
import { takeGrowth } from './resize.service.js';

const MIB = 1_048_576;
const STATUS_TIMEOUT_MS = 5_000;

/** MiB by node id. */
export type ByNode = ReadonlyMap<string, number>;

const Sizes = z.record(z.string(), z.int());
/** In a shift's parameters: the slices' memory by node id, before the first shift of a series and after this one. */
const ShiftedMemory = z.object({ original: Sizes, shifted: Sizes });
type ShiftedMemory = z.infer<typeof ShiftedMemory>;

const sizesOf = ({ slices }: Pick<DrvmRow, 'slices'>): z.infer<typeof Sizes> =>
  Object.fromEntries(slices.map(({ nodeId, memoryMiB }) => [nodeId, memoryMiB]));

/**
 * A shift of memory between the slices of a DRVM is a resize that keeps the totals, so the ledger, the quota and recovery are
 * those of any resize.
 */
@Injectable()
export class ShiftOperations {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly operations: OperationsService,
    private readonly audit: AuditService,
  ) {}

  /** Of each slice that responds, with the system's share. */
  async use(drvmId: string): Promise<ByNode> {
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    const use = new Map<string, number>();
    if (!drvm) return use;
    const { memoryOverheadMiB } = capabilitiesOf(drvm.dvos);
    const options = { timeoutMs: STATUS_TIMEOUT_MS };
    await Promise.allSettled(
      drvm.slices.map(async ({ node }) => {
        const { result } = await this.links.callContainer(node, drvmId, 'container.status', {}, options);
        use.set(node.id, memoryOverheadMiB + Math.ceil(result.guestMemoryBytes / MIB));
      }),
    );
    return use;
  }

  /**
   * Takes the locks of a resize, in its order.
   * @returns the DRVM and what its nodes have free; null when it does not run
   * @throws DrvsError OperationUnderWay
   */
  async lock(tx: Transaction, drvmId: string): Promise<{ drvm: DrvmRow; free: ByNode } | null> {
    await lockDrvm(tx, drvmId);
    const drvm = await findDrvm(tx, drvmId);
    if (drvm.wantedState !== 'running') return null;
    await requireNothingUnderWay(tx, drvmId, null);
    await lockTenant(tx, drvm.tenantId);
    await tx.$queryRaw`SELECT 1 FROM inventory ORDER BY node_id, class FOR UPDATE`;
    const nodes = await clusterSnapshot(tx, Object.keys(sizesOf(drvm)));
    return { drvm, free: new Map(nodes.map(({ id, free }) => [id, free.memoryMiB])) };
  }

  /** The slices' memory before it was shifted; as it is now, if something else has changed it since. */
  async originalSizes(tx: Transaction, drvm: DrvmRow): Promise<ShiftedMemory['original']> {
    const [last] = await tx.$queryRaw<{ memory: unknown }[]>`
      SELECT params -> 'memory' AS memory FROM operation
      WHERE drvm_id = ${drvm.id}::uuid AND kind = 'drvm.resize' AND state = 'succeeded' AND params -> 'memory' IS NOT NULL
      ORDER BY created_at DESC LIMIT 1`;
    const memory = ShiftedMemory.safeParse(last?.memory).data;
    return memory && isDeepStrictEqual(memory.shifted, sizesOf(drvm)) ? memory.original : sizesOf(drvm);
  }

  /** Ids of the running DRVMs whose slices are as a shift before `before` has left them, and not as they were. */
  async stillShifted(before: Date): Promise<string[]> {
    const rows = await this.database.unrestricted.$queryRaw<{ id: string }[]>`
      SELECT drvm_id::text AS id FROM (
        SELECT DISTINCT ON (o.drvm_id) o.drvm_id, o.ended_at, o.params -> 'memory' AS memory
        FROM operation o JOIN drvm d ON d.id = o.drvm_id AND d.wanted_state = 'running'
        WHERE o.kind = 'drvm.resize' AND o.state = 'succeeded' AND o.params -> 'memory' IS NOT NULL
        ORDER BY o.drvm_id, o.created_at DESC) last
      WHERE ended_at < ${before} AND memory -> 'shifted' <> memory -> 'original'
        AND memory -> 'shifted' = (SELECT jsonb_object_agg(node_id, memory_mib) FROM slice WHERE drvm_id = last.drvm_id)`;
    return rows.map(({ id }) => id);
  }

  /** Under `lock`. @param shift the change of each slice that changes */
  async start(tx: Transaction, drvm: DrvmRow, shift: ByNode, why: string): Promise<{ id: string }> {
    const memory = { original: await this.originalSizes(tx, drvm), shifted: sizesOf(drvm) };
    for (const [nodeId, change] of shift) memory.shifted[nodeId]! += change;
    const slices = drvm.slices
      .filter(({ nodeId }) => shift.has(nodeId))
      .map((slice) => resized(slice, shift.get(slice.nodeId)!));
    const taken = await takeGrowth(tx, drvm.id, { slices, rejected: [] });
    // Growth comes last: a slice may refuse to shrink, and memory that a process has filled could not be taken back.
    const changes = taken.toSorted((a, b) => shift.get(a.nodeId)! - shift.get(b.nodeId)!);
    await drvmRepository.revise(tx, drvm.id);
    const subject = `drvm/${drvm.name}`;
    const operation = await this.operations.start(tx, {
      kind: 'drvm.resize',
      ...onDrvm(drvm),
      params: toJson({ changes, memory }),
      actor: SYSTEM,
    });
    await recordEvent(tx, {
      kind: 'drvm.resize',
      ...aboutDrvm(drvm),
      text: `${why}: ${slices.map(({ node, reason }) => `${node} ${reason}`).join('; ')}`,
      data: { by: actorLabel(SYSTEM) },
    });
    await this.audit.append(tx, SYSTEM, 'drvm.resize', subject, drvm.tenantId, {
      operation: operation.id,
      why,
    });
    return operation;
  }
}

function resized(slice: DrvmRow['slices'][number], changeMiB: number): ResizedSlice {
  const before = { guaranteed: guaranteedOf(slice), ceiling: ceilingOf(slice) };
  const after = structuredClone(before);
  after.guaranteed.memoryMiB += changeMiB;
  after.ceiling.memoryMiB += changeMiB;
  const reason = `${before.guaranteed.memoryMiB} MiB → ${after.guaranteed.memoryMiB} MiB`;
  return {
    nodeId: slice.nodeId,
    node: slice.node.name,
    before,
    after,
    reason,
    why: { code: 'in-proportion' },
  };
}
