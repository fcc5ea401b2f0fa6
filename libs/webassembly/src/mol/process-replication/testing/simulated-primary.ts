/** The real coordinator, recorder and ledger on a simulated node. Its replica is the latest state that has arrived there. */
import type { ContainerPeer } from '@drvs/contracts';
import { type Endpoint, SERVER_PRIVILEGES, VFS } from '@drvs/drvmm-core';
import { Nodes } from '../../nodes/nodes.js';
import { Recorder } from '../../replication/recorder.js';
import { ReplyCache } from '../../replication/reply-cache.js';
import { type ProcessEntry, ProcessTable, type TableSnapshot } from '../../servers/pm/table.js';
import { CallLedger, type LedgerState } from '../call-ledger.js';
import { Protection, type ProtectionOptions } from '../protection.js';
import { Lane, type SimulatedNode } from './simulated-node.js';
import { type Effects, Witness } from './witness.js';

export interface ReplicaState {
  readonly table: TableSnapshot;
  readonly places: readonly [endpoint: Endpoint, index: number, epoch: number][];
  readonly calls: LedgerState;
  readonly effects: Effects;
}

/** A mistake, planted in what the coordinator is given. */
export type Plant = (options: ProtectionOptions) => Partial<ProtectionOptions>;

export class SimulatedPrimary {
  readonly protection: Protection;
  readonly table: ProcessTable;
  readonly nodes: Nodes;
  readonly calls = new CallLedger();
  readonly witness: Witness;
  readonly toReplica: Lane;
  /** Nodes that ignore probes. */
  readonly silent = new Set<number>();
  readonly recorder: Recorder;
  readonly #leaving = new AbortController();
  readonly #fromReplica: Lane;
  #waiting: { readonly batch: number; resolve(): void }[] = [];
  #rows: Pick<ReplicaState, 'table' | 'places'>;
  #hasNewRows = false;
  #isFlushDue = false;
  #sent = 0;
  #released = 0;

  constructor(
    readonly node: SimulatedNode,
    public replica: ReplicaState,
    peers: readonly ContainerPeer[],
    plant: Plant,
  ) {
    const { ipc, world } = node;
    this.#rows = replica;
    this.toReplica = new Lane(world, () => !node.isAlive);
    this.#fromReplica = new Lane(world, () => !node.isAlive);
    this.table = ProcessTable.restore(replica.table);
    this.calls.restore(replica.calls);
    this.nodes = new Nodes(
      () => () => Promise.reject(new Error('the simulation has no system task')),
      (index) => index === node.index || node.sessions.has(index),
      (index) => this.silent.has(index),
    );
    this.nodes.setPeers(peers);
    const replies = new ReplyCache();
    const recorder = new Recorder({
      ipc,
      calls: this.calls,
      replies: () => replies,
      sent: () => this.#sent,
      released: () => this.#released,
      isRecalling: () => false,
      repliesEarly: (caller, fd, batch) => node.earlyWrites.admit(caller, fd, batch),
      flushSoon: () => this.#flushSoon(),
      rowsChanged: () => {},
    });
    recorder.isOn = true;
    this.recorder = recorder;
    this.witness = new Witness(replica.effects, world, node.later, (...reply) =>
      recorder.reply(VFS, ...reply),
    );
    const options: ProtectionOptions = {
      ipc,
      nodes: this.nodes,
      table: this.table,
      calls: this.calls,
      call: node.task.call,
      sleep: node.sleep,
      leaving: this.#leaving.signal,
      isAvailable: true,
      hasReplica: () => true,
      isStopping: () => false,
      settled: () => this.#settled(),
      report: (kind) => world.count(kind),
      signalled: () => {},
      recovered: () => {},
      lost: (_entry, reason) => world.violation(`the process is lost: ${reason}`),
    };
    this.protection = new Protection({ ...options, ...plant(options) });
  }

  get entry(): ProcessEntry {
    return this.table.alive().next().value;
  }

  /** As `PrimaryRole.takeOver`. */
  serve(): void {
    const { node, witness } = this;
    const { ipc } = node;
    ipc.bind(
      VFS,
      'server',
      {
        onMessage: (_self, message, data) => this.recorder.serve(witness, message, data),
        onCancelled: (_self, caller) => this.recorder.cancelled(witness, caller),
      },
      SERVER_PRIVILEGES,
    );
    ipc.primaryChange.pauseServers();
    node.primary = this;
    node.primaryIndex = node.index;
    ipc.primaryChange.becomePrimary(this.replica.places);
    for (const { index } of this.nodes.all()) if (!this.nodes.isUp(index)) this.nodeLost(index);
    this.protection.resume();
    ipc.primaryChange.resumeServers();
  }

  /** As `Primary.nodeLost`. */
  nodeLost(index: number): void {
    this.silent.delete(index);
    this.protection.nodeLost(index);
    for (const entry of this.table.aliveOn(index))
      if (!this.protection.recover(entry, 'node lost'))
        this.node.world.violation('the process is lost: it had no backup');
  }

  leave(): void {
    this.#leaving.abort();
  }

  #settled(): Promise<void> {
    this.#hasNewRows = true;
    this.#flushSoon();
    return new Promise((resolve) => this.#waiting.push({ batch: this.#sent + 1, resolve }));
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.node.later(0, () => {
      this.#isFlushDue = false;
      this.recorder.takeEntries();
      if (this.#hasNewRows) this.#rows = this.#packRows();
      this.#hasNewRows = false;
      const state = { ...this.#rows, calls: this.calls.pack(), effects: this.witness.effects };
      const batch = ++this.#sent;
      this.toReplica.send(() => {
        this.replica = state;
        this.#fromReplica.send(() => this.#release(batch));
      });
    });
  }

  #packRows(): Pick<ReplicaState, 'table' | 'places'> {
    const { ipc } = this.node;
    return {
      table: this.table.snapshot(),
      places: Array.from(this.table.alive(), ({ endpoint, index }) => [
        endpoint,
        index,
        ipc.epochOf(endpoint)!,
      ]),
    };
  }

  #release(upTo: number): void {
    this.#released = upTo;
    this.recorder.release(upTo);
    this.node.earlyWrites.release(upTo);
    for (const { batch, resolve } of this.#waiting) if (batch <= upTo) resolve();
    this.#waiting = this.#waiting.filter(({ batch }) => batch > upTo);
  }
}
