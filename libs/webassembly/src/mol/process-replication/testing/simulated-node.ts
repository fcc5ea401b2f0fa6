/** One incarnation of a container in virtual time: the real kernel, IPC and replication task, on links that a seed controls. */
import { type FramePipe, RpcPeer } from '@drvs/contracts';
import { IpcKernel, type World } from '@drvs/drvmm-core';
import { type Ending, endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import { noNetwork } from '../../../sockets/no-network.js';
import { Kernel } from '../../../wasm/kernel/kernel.js';
import { Modules } from '../../../wasm/kernel/modules.js';
import { type GuestProcess, Wait } from '../../../wasm/kernel/process.js';
import { Processor } from '../../../wasm/kernel/processor.js';
import { EarlyWrites, isContained } from '../../replication/early-writes.js';
import { withInputLog } from '../logged-calls.js';
import type { Sleep } from '../protocol.js';
import { ReplicationTask } from '../replication-task.js';
import type { SimulatedPrimary } from './simulated-primary.js';
import { systemCalls } from './witness.js';

export const MEMORY_BYTES = 64 * 1024 * 1024;
const ABANDONED = endingOfSignal(SIGKILL, 'the primary has given this node up');

/** Delivers in order, at a pace of its own. While it is cut or stalled, all waits. */
export class Lane {
  isStalled = false;
  readonly #queue: (() => void)[] = [];
  #owed = 0;

  constructor(
    private readonly world: World,
    private readonly isCut: () => boolean,
  ) {}

  send(deliver: () => void): void {
    this.#queue.push(deliver);
    this.#schedule();
  }

  resume(): void {
    this.isStalled = false;
    for (; this.#owed > 0; this.#owed--) this.#schedule();
  }

  #schedule(): void {
    const { world } = this;
    world.after(world.random.between(0.2, world.random.isLucky(0.05) ? 60 : 3), () => {
      if (this.isStalled || this.isCut()) this.#owed++;
      else this.#queue.shift()!();
    });
  }
}

interface Session {
  readonly peer: SimulatedNode;
  readonly ipc: Lane;
  readonly control: Lane;
  readonly rpc: RpcPeer;
}

export class SimulatedNode {
  readonly ipc: IpcKernel;
  readonly kernel: Kernel;
  readonly task: ReplicationTask;
  readonly earlyWrites: EarlyWrites;
  readonly sessions = new Map<number, Session>();
  primary: SimulatedPrimary | null = null;
  isAlive = true;
  isCutOff = false;
  #isTurnDue = false;

  constructor(
    readonly index: number,
    public primaryIndex: number,
    readonly world: World,
    onEnded: (ending: Ending) => void,
  ) {
    this.ipc = new IpcKernel({
      index,
      home: primaryIndex,
      network: { send: (to, frame) => this.#send(to, frame) },
    });
    this.ipc.awaitsPrimary = true;
    this.earlyWrites = new EarlyWrites({
      isContained: (caller) => isContained(caller as GuestProcess),
      rouse: (endpoint) => this.kernel.rouse(endpoint),
    });
    this.kernel = new Kernel({
      ipc: this.ipc,
      processor: new Processor(this.earlyWrites.guard(withInputLog(systemCalls()))),
      modules: new Modules(),
      streams: noNetwork(),
      memoryLimitBytes: MEMORY_BYTES,
      onEnded: (_process, ending) => ending !== ABANDONED && onEnded(ending),
      logOf: (process, packed) => this.task.logOf(process, packed),
    });
    // Turns are events of the world, and end only where the program waits or yields.
    this.kernel.scheduler.close();
    this.kernel.processor.sliceMs = Number.MAX_SAFE_INTEGER;
    this.task = new ReplicationTask({
      index,
      kernel: this.kernel,
      sleep: this.sleep,
      primaryIndex: () => this.primaryIndex,
      nameOf: (node) => `node${node}`,
      control: (peer) => this.sessions.get(peer)?.rpc,
      unsettled: ({ endpoint }) => this.earlyWrites.unreleased(endpoint),
      deposit: ({ endpoint }, make) => {
        this.primary?.recorder.deposit(endpoint, make());
        if (this.primary !== null) world.count('deposits');
        return this.primary !== null;
      },
      backupFailed: (endpoint, peer) => this.primary?.protection.backupFailed(endpoint, peer),
    });
  }

  readonly later = (ms: number, run: () => void): void => this.world.after(ms, () => this.isAlive && run());

  readonly sleep: Sleep = (ms) => new Promise((resolve) => this.later(ms, resolve));

  /** To be called after every event. */
  schedule(): void {
    // The scheduler's timers are off. A checkpoint says 0 for a process that is to check again at once.
    for (const process of this.kernel.all())
      if (process.wait === Wait.clock && process.wakeAt === 0) this.kernel.wake(process);
    if (this.#isTurnDue || !this.kernel.all().some(({ canRun }) => canRun)) return;
    this.#isTurnDue = true;
    this.later(this.world.random.between(0, 2), () => {
      this.#isTurnDue = false;
      for (const process of this.kernel.all().filter(({ canRun }) => canRun)) {
        this.kernel.processor.run(process, performance.now());
        process.charge(this.world.random.between(0, 8));
        this.kernel.scheduler.adopt(process);
      }
    });
  }

  connect(other: SimulatedNode): void {
    const pipes = [this.#open(other), other.#open(this)];
    for (const [side, node] of [this, other].entries()) {
      const { peer, control, rpc } = node.sessions.get((side === 0 ? other : this).index)!;
      pipes[side]!.send = (frame) => control.send(() => peer.isAlive && pipes[1 - side]!.onFrame?.(frame));
      node.task.serve(peer.index, rpc);
      node.ipc.peerUp(peer.index);
    }
    this.primary?.protection.nodesChanged();
    other.primary?.protection.nodesChanged();
  }

  #open(peer: SimulatedNode): FramePipe {
    const pipe: FramePipe = { send() {}, close() {}, onFrame: null, onClose: null };
    const isCut = () => this.isCutOff || peer.isCutOff || !this.isAlive;
    const [ipc, control] = [new Lane(this.world, isCut), new Lane(this.world, isCut)];
    this.sessions.set(peer.index, { peer, ipc, control, rpc: new RpcPeer(pipe) });
    return pipe;
  }

  #send(to: number, frame: Uint8Array): void {
    const session = this.sessions.get(to);
    const far = session?.peer.sessions.get(this.index);
    session?.ipc.send(() => {
      const { peer } = session;
      if (peer.isAlive && far && peer.sessions.get(this.index) === far) peer.ipc.deliver(this.index, frame);
    });
  }

  /** As `PeerSessions.lost`. */
  disconnect(peer: number): void {
    const session = this.sessions.get(peer);
    if (session === undefined) return;
    this.sessions.delete(peer);
    session.rpc.close();
    this.ipc.peerLost(peer);
    this.task.peerLost(peer);
    this.primary?.nodeLost(peer);
  }

  learnPrimary(index: number): void {
    this.primaryIndex = index;
    this.ipc.primaryChange.setPrimary(index);
  }

  abandonGuests(): void {
    this.kernel.endAll(ABANDONED);
    this.task.dropBackups();
  }

  crash(): void {
    this.isAlive = false;
    this.primary?.leave();
    for (const { rpc } of this.sessions.values()) rpc.close();
    this.kernel.close();
  }
}
