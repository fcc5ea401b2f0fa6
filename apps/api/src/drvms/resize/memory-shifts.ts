import { setTimeout as pause } from 'node:timers/promises';
import { DrvsError, type MemoryShiftState } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { planMemoryShift } from '@drvs/policy';
import { type BeforeApplicationShutdown, Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { type MemoryRequest, MemoryRequests } from '../conditions/memory-requests.js';
import { findSpecifiedDrvm } from '../specs/container-spec.js';
import { type ByNode, ShiftOperations } from './shift-operations.js';

const MIB = 1_048_576;
const CALL = { timeoutMs: 5_000 };
/** For another change of the DRVM to end, and for the shift itself. The container waits for 30 s. */
const WITHIN_MS = 25_000;
const POLL_MS = 100;

/** Shifts memory to a slice whose process has outgrown it, from the DRVM's other slices. */
@Injectable()
export class MemoryShifts implements BeforeApplicationShutdown {
  readonly #logger = new Logger('MemoryShifts');
  /** By DRVM. A primary asks for one shift at a time, and its newest request is the only one that it waits for. */
  readonly #underWay = new Map<string, { next: MemoryRequest | null; done: Promise<void> }>();
  #isClosing = false;

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly shifts: ShiftOperations,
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
    const respond = async (state: MemoryShiftState): Promise<boolean> => {
      const reply = await this.links.callContainer(asking.node, drvmId, 'memory.answer', { id, state }, CALL);
      return reply.result.isAwaited;
    };
    // An agent delivers the events that it has kept, however old.
    if (!(await respond('working'))) return;
    let isGranted = false;
    try {
      isGranted = await this.#shiftWhenFree(request);
    } finally {
      await respond(isGranted ? 'granted' : 'refused');
    }
  }

  async #shiftWhenFree(request: MemoryRequest): Promise<boolean> {
    const deadline = new Deadline(WITHIN_MS);
    const hasTime = () => !this.#isClosing && !deadline.hasPassed;
    while (hasTime()) {
      const use = await this.shifts.use(request.drvmId);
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

  /** @returns the operation; without one, whether the slice has what the process needs */
  async #shift(
    tx: Transaction,
    { drvmId, node, pid, bytes }: MemoryRequest,
    use: ByNode,
  ): Promise<{ id: string } | boolean> {
    const locked = await this.shifts.lock(tx, drvmId);
    if (locked === null) return false;
    const { drvm, free } = locked;
    const own = drvm.slices.find((slice) => slice.node.name === node);
    const used = own && use.get(own.nodeId);
    if (own === undefined || used === undefined) return false;
    const neededMiB = used + Math.ceil(bytes / MIB);
    if (neededMiB <= own.heldMemoryMiB) return true;
    const shift = planMemoryShift(
      drvm.slices.map(({ nodeId, memoryMiB }) => ({
        nodeId,
        guaranteed: memoryMiB,
        used: use.get(nodeId) ?? null,
      })),
      own.nodeId,
      neededMiB,
      free.get(own.nodeId) ?? 0,
    );
    if (shift === null) return false;
    return this.shifts.start(
      tx,
      drvm,
      shift,
      `memory of ${drvm.name} is shifted to process ${pid} on ${node}`,
    );
  }
}
