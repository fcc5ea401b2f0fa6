import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, hasTag, type RpcContext, type RpcPeer } from '@drvs/contracts';
import type { Endpoint } from '@drvs/drvmm-core';
import { SerialQueue } from '@drvs/drvmm-core/async';
import {
  type DrvmMethod,
  ForwardedCall,
  forward,
  invoke,
  type Params,
  PrimaryUnreachable,
  type Reply,
  redirectTargetOf,
  serveForwarded,
} from '@drvs/dvos/driver';
import type { GuestProcess } from '../../wasm/kernel/process.js';
import { EndedReport, PM_ENDED } from '../nodes/systask.js';
import { molMethods } from '../primary/methods.js';
import type { Primary } from '../primary/primary.js';
import { MemoryRequest, MemoryResponse, SCHED_MEMORY } from '../servers/sched/memory-relief.js';
import { PM_SLOTS, SlotRequest, SlotResponse } from '../slots/protocol.js';
import type { ContainerParts } from './parts.js';

/** For a request that finds no primary, because that is moving. */
const MAX_ATTEMPTS = 100;
const RETRY_MS = 100;
/** For a shift of memory and a migration, one after the other. */
const MEMORY_TIMEOUT_MS = 240_000;
/** Before a process asks another primary for memory. */
const MEMORY_RETRY_MS = 1_000;

/** Routes requests about the whole DRVM to the primary, and serves those of other containers. */
export class Requests {
  /** A backup requests several batches at once. None may pass one that waits for an extent or a repair. */
  readonly #archiveReads = new SerialQueue();

  constructor(private readonly parts: ContainerParts) {}

  /** Retries while the primary moves or fails over. */
  async request<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    const asked = new ForwardedCall(method, params, context);
    for (let attempt = 1; ; attempt++) {
      const { suspension } = this.parts;
      // The primary may have stopped by now, even before its response left.
      const isSuspended = () =>
        method === 'system.suspend' && this.parts.seat === null && !!suspension.result;
      if (isSuspended()) return suspension.result as Reply<M>;
      // It is suspended already.
      if (method === 'system.suspend' && this.parts.coldStart.awaitsImage)
        return { processes: 0, bytes: 0, totalMs: 0 } as Reply<M>;
      await this.#passGates(method);
      this.parts.coldStart.requireStorage();
      const { epoch } = this.parts.switchover.place;
      try {
        const response =
          this.parts.seat !== null
            ? await this.#execute(method, asked.params as Params<M>, asked.context)
            : await this.#forward(method, asked.params as Params<M>, asked.context);
        return asked.finalResponse(response) as Reply<M>;
      } catch (error) {
        context.signal.throwIfAborted();
        if (isSuspended()) continue;
        const place = redirectTargetOf(error);
        if (place !== null && place.index !== this.parts.spec.index) this.parts.switchover.learn(place);
        const hasMoved = this.parts.switchover.place.epoch > epoch;
        const { code } = DrvsError.from(error);
        const isGone = code === 'NodeUnreachable' && asked.isRepeatable;
        // A failover is to come.
        const isAwaited = this.parts.replicas.isOn && (isGone || error instanceof PrimaryUnreachable);
        if (attempt > MAX_ATTEMPTS || (place === null && !isAwaited && !(isGone && hasMoved))) throw error;
        if (!hasMoved) await sleep(RETRY_MS);
      }
    }
  }

  async #forward<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    const primary = this.parts.options.transport.control(this.parts.primaryIndex);
    if (primary === undefined) throw new PrimaryUnreachable(this.parts.nodes.nameOf(this.parts.primaryIndex));
    return forward(primary, method, params, context);
  }

  /** A request is forwarded only once: if the primary is elsewhere, the error says where. */
  async #serveForwarded<M extends DrvmMethod>(
    method: M,
    params: Params<M>,
    context: RpcContext,
  ): Promise<Reply<M>> {
    await this.#passGates(method);
    if (this.parts.seat === null) throw this.parts.redirect();
    return this.#execute(method, params, context);
  }

  async #passGates(method: DrvmMethod): Promise<void> {
    const { switchover, suspension } = this.parts;
    // It joins a suspension that has closed the gate.
    if (method === 'system.suspend') return;
    do {
      await switchover.freeze.passGate();
      if (suspension.isGuarding) await suspension.admit(method);
    } while (switchover.isFrozen);
  }

  #execute<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    if (method === 'system.suspend')
      return this.parts.suspension.suspend(params as Params<'system.suspend'>) as Promise<Reply<M>>;
    const { primary } = this.parts.seat!;
    const work = async () => {
      const { overflow, scrubber, switchover } = this.parts;
      const attempt = () => {
        if (this.parts.seat === null) throw this.parts.redirect();
        return invoke('mol', molMethods(this.parts.seat, switchover.source), method, params, context);
      };
      const serve = () => overflow.serving(method, context, () => scrubber.retrying(attempt));
      const response = await (method === 'archive.read' ? this.#archiveReads.run(serve) : serve());
      await this.parts.versions.fence();
      await this.parts.replicas.shipper.settled();
      return response;
    };
    return hasTag(method, 'waits') ? work() : primary.trackInProgress(work);
  }

  serve(peer: number, rpc: RpcPeer): void {
    this.parts.systask.serve(rpc);
    rpc.handle(PM_ENDED, async (params) => {
      const report = EndedReport.parse(params);
      const record = (primary: Primary) => {
        if (!primary.protection.isStale(report.endpoint as Endpoint, peer))
          this.parts.exits.record(primary, report);
      };
      await this.#onPrimary(record, this.parts.exits.endsStart(report.endpoint));
      return {};
    });
    rpc.handle(PM_SLOTS, (params) =>
      this.#onPrimary((primary) => primary.origins.register(peer, SlotRequest.parse(params))),
    );
    rpc.handle(SCHED_MEMORY, async (params) => ({
      isFound: await this.#findMemory(MemoryRequest.parse(params)),
    }));
    serveForwarded(rpc, (method, params, context) => this.#serveForwarded(method, params, context));
    this.parts.replicas.serveMethods(peer, rpc);
    this.parts.switchover.serve(peer, rpc);
    this.parts.caching.serve(rpc);
    this.parts.suspension.serve(peer, rpc);
    this.parts.replication.serve(peer, rpc);
    this.parts.overflow.serve(peer, rpc);
    for (const part of [this.parts.versions, this.parts.scrubber, this.parts.coldStart]) part.serve(rpc);
  }

  /** Resolves when what `work` has done survives the loss of this container. @throws DrvsError when the primary is elsewhere */
  async #onPrimary<T>(work: (primary: Primary) => T, passesFreeze = false): Promise<T> {
    if (!passesFreeze) await this.parts.switchover.freeze.passGate();
    // After a suspension the image has the exits that were not recorded.
    if (this.parts.seat === null || this.parts.suspension.result !== null) throw this.parts.redirect();
    const response = work(this.parts.seat.primary);
    await this.parts.replicas.shipper.settled();
    return response;
  }

  /** Whether the process should try again to grow by `bytes`. Never rejects. */
  async askForMemory({ endpoint, chargedBytes }: GuestProcess, bytes: number): Promise<boolean> {
    if (this.parts.nodes.count < 2) return false;
    await new Promise<void>((resolve) => this.parts.forks.whenRegistered(endpoint, resolve));
    const request = { endpoint, bytes, totalBytes: chargedBytes + bytes };
    const rpc = this.parts.options.transport.control(this.parts.primaryIndex);
    try {
      if (rpc === undefined) return await this.#findMemory(request);
      const { result } = await rpc.call(SCHED_MEMORY, request, { timeoutMs: MEMORY_TIMEOUT_MS });
      return MemoryResponse.parse(result).isFound;
    } catch (error) {
      if (DrvsError.from(error).code === 'Timeout') return false;
      // The primary has moved, or is being replaced.
      await sleep(MEMORY_RETRY_MS);
      return true;
    }
  }

  async #findMemory(request: MemoryRequest): Promise<boolean> {
    await this.parts.switchover.freeze.passGate();
    if (this.parts.seat === null) throw this.parts.redirect();
    return this.parts.seat.primary.memoryRelief.find(request);
  }

  async askForSlots(request: SlotRequest): Promise<SlotResponse> {
    const rpc = this.parts.options.transport.control(this.parts.primaryIndex);
    // This container may have become the primary since the forks.
    if (rpc === undefined)
      return this.#onPrimary((primary) => primary.origins.register(this.parts.spec.index, request));
    return SlotResponse.parse((await rpc.call(PM_SLOTS, request)).result);
  }
}
