import { DrvsError } from '@drvs/contracts';
import type { Endpoint } from '@drvs/drvmm-core';
import { STATUS_CONTINUED, STATUS_STOPPED } from '../../abi/pm-calls.js';
import type { SignalEffect } from '../../wasm/kernel/kernel.js';
import type { Nodes } from '../nodes/nodes.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';

/**
 * Takes signals from the primary to the kernels that have the processes.
 *
 * No child escapes a signal to its parent's group, however fast the group forks. One that has a row is among the targets,
 * and gets it when it has begun. One that a node has forked in its own slots gets it from that node, with its parent. And PM
 * makes no other until the parent has had the signal (`afterGroupSignals`).
 */
export class SignalDelivery {
  /** For processes that are starting or between two nodes: each signal once, and whether it is for a whole group. */
  readonly #held = new Map<
    ProcessEntry,
    { signals: Map<number, boolean>; released: PromiseWithResolvers<void> }
  >();
  /** The latest signal to a group that is on its way to each process. */
  readonly #inFlight = new Map<ProcessEntry, Promise<void>>();
  /** What `wait` is to report of children that were stopped or continued before the primary knew them. */
  readonly #earlyNews = new Map<Endpoint, number>();

  constructor(
    private readonly table: ProcessTable,
    private readonly nodes: Nodes,
    /** A signal to a replicated process must outlive its node. */
    private readonly toReplicated: (entry: ProcessEntry, signal: number) => Promise<void>,
  ) {}

  /**
   * Settles when the signal has had its effect, or is kept for the end of a migration.
   * @throws DrvsError when the node does not respond
   */
  async toProcess(entry: ProcessEntry, signal: number): Promise<void> {
    if (entry.replication !== undefined) return this.toReplicated(entry, signal);
    if (isInTransit(entry)) return this.#hold(entry, signal, false);
    const { endpoint, index } = entry;
    const { change } = await this.nodes
      .at(index)
      .systask('systask.signal', { endpoint, signal, reason: null });
    this.report(index, endpoint, signal, change);
  }

  /** The same by one call to each node. A node that does not respond is lost, and its processes end for that. */
  async toGroup(group: readonly ProcessEntry[], signal: number): Promise<void> {
    const entries = group.filter(({ replication }) => replication === undefined);
    const replicated = group
      .filter(({ replication }) => replication !== undefined)
      .map((entry) => this.#trackInProgress([entry], this.toReplicated(entry, signal)));
    const held = entries.filter(isInTransit).map((entry) => this.#hold(entry, signal, true));
    const byNode = Map.groupBy(
      entries.filter((entry) => !isInTransit(entry)),
      ({ index }) => index,
    );
    const sent = [...byNode].map(([index, members]) =>
      this.#trackInProgress(members, this.#toNode(index, members, signal)),
    );
    await Promise.all([...held, ...sent, ...replicated]);
  }

  async #trackInProgress(members: readonly ProcessEntry[], delivery: Promise<void>): Promise<void> {
    for (const member of members) this.#inFlight.set(member, delivery);
    await delivery;
    for (const member of members) if (this.#inFlight.get(member) === delivery) this.#inFlight.delete(member);
  }

  async #toNode(index: number, members: readonly ProcessEntry[], signal: number): Promise<void> {
    const endpoints = members.map(({ endpoint }) => endpoint);
    try {
      const { changes } = await this.nodes.at(index).systask('systask.signalGroup', { endpoints, signal });
      for (const { endpoint, change } of changes) this.report(index, endpoint as Endpoint, signal, change);
    } catch (error) {
      const { code } = DrvsError.from(error);
      if (code === 'TooManyRequests') await this.#toNode(index, members, signal);
    }
  }

  /** Reports to its parent what a signal has done to a process. */
  report(index: number, endpoint: Endpoint, signal: number, change: SignalEffect['change']): void {
    if (change === null) return;
    const status = change === 'stopped' ? STATUS_STOPPED | (signal << 8) : STATUS_CONTINUED;
    const entry = this.table.byEndpoint(endpoint);
    if (entry !== undefined) this.table.report(entry, status);
    else if (this.table.slots.ownedBy(index).some((slot) => slot.endpoint === endpoint))
      this.#earlyNews.set(endpoint, status);
  }

  async #hold(entry: ProcessEntry, signal: number, isForGroup: boolean): Promise<void> {
    const held = this.#held.get(entry) ?? {
      signals: new Map<number, boolean>(),
      released: Promise.withResolvers<void>(),
    };
    const wasForGroup = held.signals.get(signal) === true;
    // Of SIGSTOP and SIGCONT the later one must come last.
    held.signals.delete(signal);
    held.signals.set(signal, isForGroup || wasForGroup);
    this.#held.set(entry, held);
    if (entry.state === 'starting') await held.released.promise;
  }

  /** The process has begun, arrived or ended, or will never begin: what was held for it is sent, or dropped. */
  release(entry: ProcessEntry): void {
    const held = this.#held.get(entry);
    if (held === undefined) return;
    this.#held.delete(entry);
    const sent = [...(entry.state === 'alive' ? held.signals : [])].map(([signal, isForGroup]) =>
      isForGroup ? this.toGroup([entry], signal) : this.toProcess(entry, signal),
    );
    void Promise.allSettled(sent).then(() => held.released.resolve());
  }

  /** A node has forked `child`, perhaps while signals to the group were held for its parent or on their way. */
  inherit(child: ProcessEntry, parent: ProcessEntry): void {
    const news = this.#earlyNews.get(child.endpoint);
    this.#earlyNews.delete(child.endpoint);
    if (news !== undefined) this.table.report(child, news);
    for (const [signal, isForGroup] of this.#held.get(parent)?.signals ?? [])
      if (isForGroup) void this.toGroup([child], signal);
  }

  /** Begins `work` at a moment when the process has had all signals to its group. */
  async afterGroupSignals<T>(entry: ProcessEntry, work: () => Promise<T>): Promise<T> {
    for (;;) {
      const pending = this.#inFlight.get(entry) ?? this.#held.get(entry)?.released.promise;
      if (pending === undefined) return work();
      await pending;
    }
  }
}

const isInTransit = ({ state }: ProcessEntry): boolean => state === 'starting' || state === 'migrating';
