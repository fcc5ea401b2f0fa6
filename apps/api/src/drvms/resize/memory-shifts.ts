import { setTimeout as pause } from 'node:timers/promises';
import { capabilitiesOf, DrvsError, type MemoryShiftState } from '@drvs/contracts';
import { planMemoryShift, type ResizedSlice } from '@drvs/policy';
import { type BeforeApplicationShutdown, Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { OperationsService } from '../../operations/operations.service.js';
import { actorLabel, SYSTEM } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { requireNothingUnderWay } from '../containers/change-records.js';
import { clusterSnapshot } from '../placement/cluster-snapshot.js';
import { ceilingOf, findSpecifiedDrvm, guaranteedOf } from '../state/container-spec.js';
import { drvmRepository } from '../state/drvm.repository.js';
import { findDrvm } from '../state/drvm-view.js';
import { type MemoryRequest, MemoryRequests } from '../state/memory-requests.js';
import { takeGrowth } from './resize.service.js';

const MIB = 1_048_576;
const CALL = { timeoutMs: 5_000 };
/** For another change of the DRVM to end, and for the shift itself. The container waits for 30 s. */
const WITHIN_MS = 25_000;
const POLL_MS = 100;

/** MiB in use on each slice that has said so, with the system's share, by node id. */
type Use = ReadonlyMap<string, number>;

/**
 * Shifts memory to a slice whose process has outgrown it, from the DRVM's other slices. It is a resize that keeps the totals,
 * so the ledger, the quota and recovery are those of any resize.
 */
@Injectable()
export class MemoryShifts implements BeforeApplicationShutdown {
  readonly #logger = new Logger('MemoryShifts');
  /** By DRVM. A primary asks for one shift at a time, and its newest request is the only one that it waits for. */
  readonly #underWay = new Map<string, { next: MemoryRequest | null; done: Promise<void> }>();
  #isClosing = false;

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly operations: OperationsService,
    private readonly audit: AuditService,
    requests: MemoryRequests,
  ) {
    requests.listener = (request) => this.#take(request);
  }

  async beforeApplicationShutdown(): Promise<void> {
    this.#isClosing = true;
    await Promise.all([...this.#underWay.values()].map(({ done }) => done));
  }

  #take(request: MemoryRequest): void {
    if (this.#isClosing) return;
    const { drvmId } = request;
    const work = this.#underWay.get(drvmId);
    if (work !== undefined) {
      work.next = request;
      return;
    }
    const done = this.#serve(request)
      .catch((error: unknown) => this.#logger.warn(`DRVM ${drvmId}: ${DrvsError.from(error).message}`))
      .finally(() => {
        const { next } = this.#underWay.get(drvmId)!;
        this.#underWay.delete(drvmId);
        if (next !== null) this.#take(next);
      });
    this.#underWay.set(drvmId, { next: null, done });
  }

  async #serve(request: MemoryRequest): Promise<void> {
    const { id, drvmId, askingNodeId } = request;
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    const asking = drvm?.slices.find(({ nodeId }) => nodeId === askingNodeId);
    if (asking === undefined) return;
    const answer = async (state: MemoryShiftState): Promise<boolean> => {
      const node = { id: askingNodeId, name: asking.node.name };
      return (await this.links.callContainer(node, drvmId, 'memory.answer', { id, state }, CALL)).result
        .isAwaited;
    };
    // An agent delivers the events that it has kept, however old.
    if (!(await answer('working'))) return;
    let isGranted = false;
    try {
      isGranted = await this.#shiftWhenFree(request);
    } finally {
      await answer(isGranted ? 'granted' : 'refused');
    }
  }

  async #shiftWhenFree(request: MemoryRequest): Promise<boolean> {
    const deadline = performance.now() + WITHIN_MS;
    const hasTime = () => !this.#isClosing && performance.now() < deadline;
    while (hasTime()) {
      const use = await this.#use(request.drvmId);
      try {
        const outcome = await this.database.system((tx) => this.#shift(tx, request, use));
        return typeof outcome === 'boolean' ? outcome : await this.#mayHaveSucceeded(outcome.id, hasTime);
      } catch (error) {
        if (DrvsError.from(error).code !== 'OperationUnderWay') throw error;
      }
      await pause(POLL_MS);
    }
    return false;
  }

  /** If it takes too long, the container goes on waiting for its new limit. */
  async #mayHaveSucceeded(id: string, hasTime: () => boolean): Promise<boolean> {
    while (hasTime()) {
      const { state } = await this.database.unrestricted.operation.findUniqueOrThrow({
        where: { id },
        select: { state: true },
      });
      if (state !== 'queued' && state !== 'running') return state === 'succeeded';
      await pause(POLL_MS);
    }
    return true;
  }

  async #use(drvmId: string): Promise<Use> {
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    const use = new Map<string, number>();
    if (!drvm) return use;
    const { memoryOverheadMiB } = capabilitiesOf(drvm.dvos);
    await Promise.allSettled(
      drvm.slices.map(async ({ nodeId: id, node: { name } }) => {
        const { result } = await this.links.callContainer({ id, name }, drvmId, 'container.status', {}, CALL);
        use.set(id, memoryOverheadMiB + Math.ceil(result.guestMemoryBytes / MIB));
      }),
    );
    return use;
  }

  /** @returns the operation; without one, whether the slice has what the process needs */
  async #shift(
    tx: Transaction,
    { drvmId, node, pid, bytes }: MemoryRequest,
    use: Use,
  ): Promise<{ id: string } | boolean> {
    await tx.$queryRaw`SELECT 1 FROM drvm WHERE id = ${drvmId}::uuid FOR UPDATE`;
    const drvm = await findDrvm(tx, drvmId);
    const own = drvm.slices.find((slice) => slice.node.name === node);
    const used = own && use.get(own.nodeId);
    if (drvm.wantedState !== 'running' || own === undefined || used === undefined) return false;
    await requireNothingUnderWay(tx, drvmId, null);
    const neededMiB = used + Math.ceil(bytes / MIB);
    if (neededMiB <= own.heldMemoryMiB) return true;
    // The locks of a resize, in its order.
    await tx.$queryRaw`SELECT 1 FROM tenant WHERE id = ${drvm.tenantId}::uuid FOR UPDATE`;
    await tx.$queryRaw`SELECT 1 FROM inventory ORDER BY node_id, class FOR UPDATE`;
    const free = (await clusterSnapshot(tx, [own.nodeId]))[0]?.free.memoryMiB ?? 0;
    const shift = planMemoryShift(
      drvm.slices.map(({ nodeId, memoryMiB }) => ({
        nodeId,
        guaranteed: memoryMiB,
        used: use.get(nodeId) ?? null,
      })),
      own.nodeId,
      neededMiB,
      free,
    );
    if (shift === null) return false;
    const slices = drvm.slices.flatMap((slice): ResizedSlice[] => {
      const change = shift.get(slice.nodeId);
      if (change === undefined) return [];
      const before = { guaranteed: guaranteedOf(slice), ceiling: ceilingOf(slice) };
      const after = structuredClone(before);
      after.guaranteed.memoryMiB += change;
      after.ceiling.memoryMiB += change;
      const reason = `${before.guaranteed.memoryMiB} MiB → ${after.guaranteed.memoryMiB} MiB`;
      return [
        {
          nodeId: slice.nodeId,
          node: slice.node.name,
          before,
          after,
          reason,
          why: { code: 'in-proportion' },
        },
      ];
    });
    const taken = await takeGrowth(tx, drvmId, { slices, rejected: [] });
    // Growth comes last: a slice may refuse to shrink, and memory that the process has filled could not be taken back.
    const changes = taken.toSorted(
      (a, b) => Number(a.nodeId === own.nodeId) - Number(b.nodeId === own.nodeId),
    );
    await drvmRepository.revise(tx, drvmId);
    const subject = `drvm/${drvm.name}`;
    const operation = await this.operations.start(tx, {
      kind: 'drvm.resize',
      subject,
      tenantId: drvm.tenantId,
      drvmId,
      params: { changes: JSON.parse(JSON.stringify(changes)) },
      actor: SYSTEM,
    });
    const words = slices.map((slice) => `${slice.node}: ${slice.reason}`).join('; ');
    await recordEvent(tx, {
      kind: 'drvm.resize',
      ...aboutDrvm(drvm),
      text: `process ${pid} of ${drvm.name} needs more memory on ${node}, so memory is shifted: ${words}`,
      data: { by: actorLabel(SYSTEM) },
    });
    await this.audit.append(tx, SYSTEM, 'drvm.resize', subject, drvm.tenantId, {
      operation: operation.id,
      shiftedMiB: shift.get(own.nodeId) ?? 0,
      to: node,
    });
    return operation;
  }
}
