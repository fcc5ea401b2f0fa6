import {
  type ContainerEvent,
  type ContainerMethod,
  type ContainerSpec,
  DrvsError,
  msg,
  type RpcContext,
} from '@drvs/contracts';
import {
  type ContainerOptions,
  type ContainerStatus,
  callContainer,
  type DvosContainer,
} from '../driver/container.js';
import { checkUse } from '../driver/container-use.js';
import { type DrvmMethod, type Params, type Reply, serveForwarded } from '../driver/methods.js';
import { PublishedPorts } from '../driver/published-ports.js';
import { commonStatus, type LifecycleState } from '../driver/status.js';
import type { StateFolder } from '../processes/state-folder.js';
import { AddressHolder } from './network/address-holder.js';
import { servePublished } from './network/published.js';
import type { Handover } from './primary/task-table.js';
import type { TermOptions } from './primary/term.js';
import { applyReport } from './primary/usage.js';
import { Requests } from './requests.js';
import { type Primary, Role } from './role.js';
import { typedAgent } from './slice/agent.js';
import { Peers } from './slice/peers.js';
import { servePeers } from './slice/protocol.js';
import { Slice } from './slice/slice.js';

/** What a kind's own parts use of their supervisor. */
export interface SupervisorParts<P extends Primary> {
  readonly peers: Peers;
  readonly slice: Slice;
  readonly role: Role<P>;
  spec(): ContainerSpec;
}

/** What a kind adds to the supervisor on every node. */
export interface SupervisorKind<P extends Primary> {
  /** Reads what else a primary needs of the state folder. */
  preparePrimary(state: StateFolder): Promise<(options: TermOptions, table: Handover) => P>;
  status(shared: ContainerStatus): ContainerStatus;
  receive(from: number, frame: Uint8Array): void;
  peerLost?(index: number): void;
  stopSlice(graceMs: number): Promise<void>;
}

/**
 * The supervisor of a `linux` or `vm` DRVM on one node (docs/internals/linux.md).
 *
 *     agent ──request──▶ Requests ──▶ Primary (one node; Role says which): task table, streams, consoles, placement
 *                                        │ task.start, task.remove     ▲ the inits' connections
 *                                        ▼                             │
 *     agent ◀──runc────────────────── Slice (every node) ─────────── Relay ◀── drvs-init in each task
 */
export class Supervisor<P extends Primary> implements DvosContainer {
  private readonly peers: Peers;
  private readonly slice: Slice;
  private readonly role: Role<P>;
  readonly #kind: SupervisorKind<P>;
  readonly #requests: Requests;
  readonly #published: PublishedPorts;
  readonly #address: AddressHolder;
  #spec: ContainerSpec;
  #state: LifecycleState = 'starting';
  #stopping: Promise<void> | null = null;

  constructor(
    private readonly options: ContainerOptions,
    createKind: (parts: SupervisorParts<P>) => SupervisorKind<P>,
  ) {
    const { transport, incarnation } = options;
    const spec = (): ContainerSpec => this.#spec;
    this.#spec = options.spec;
    const agent = typedAgent(options.agent);
    const peers = new Peers(transport, spec);
    const slice = new Slice({
      restart: options.restart,
      incarnation,
      agent,
      callAgent: options.agent,
      peers,
      spec,
      primaryIndex: () => this.role.place.index,
      follow: (claim) => this.role.follow(claim),
    });
    this.peers = peers;
    this.slice = slice;
    this.role = new Role({
      peers,
      slice,
      spec,
      restart: options.restart,
      isStorageOnly: options.spec.storageOnly === true,
      emit: (event) => this.#emit(event),
      preparePrimary: (state) => this.#kind.preparePrimary(state),
      onPrimary: () => this.#address.takeOver(),
      // The link to a hung node would stay up for a minute, and logins would be sent there.
      onReplaced: (index) => transport.dropIfStalled?.(index, 'it was replaced as the primary'),
    });
    this.#requests = new Requests(this.role, slice, peers, transport);
    this.#address = new AddressHolder(peers, slice, this.role, spec);
    this.#kind = createKind({ peers, slice, role: this.role, spec });
    const host = spec().peers.find(({ index }) => index === peers.self)?.host ?? '127.0.0.1';
    this.#published = new PublishedPorts(host, (socket, port) => void servePublished(this, socket, port));
    peers.onFrame = (from, frame) => this.#kind.receive(from, frame);
    servePeers(peers, 'primary.report', async (report, from) => {
      if (this.role.primary) applyReport(this.role.primary.system.parts, from, report);
      return {};
    });
  }

  async start(): Promise<void> {
    const { transport } = this.options;
    if (this.#spec.linux === undefined)
      throw new DrvsError('InvalidInput', 'the spec has no `linux` section');
    transport.events = {
      ipc: (from, frame) => {
        this.#kind.receive(from, frame);
        return false;
      },
      peerUp: (index) => this.#peerUp(index),
      peerLost: (index, reason, hasLeft) => this.#peerLost(index, reason, hasLeft),
      control: (index, rpc) => {
        this.peers.serve(index, rpc);
        serveForwarded(rpc, (method, params, context) => this.#requests.serve(method, params, context));
        void this.role.primary?.system.parts.nodes.join(index);
      },
      drained: () => this.slice.relay.resume(),
    };
    transport.setPeers(this.#spec.peers);
    await transport.start();
    this.#state = 'running';
    this.#publish();
    // Neither ends while the pool is unusable; the status says why.
    void this.slice.open().then(() => this.role.reconcile());
  }

  status(): ContainerStatus {
    const slice = this.slice;
    const { place, failure } = this.role;
    const problem = slice.failure?.texts.message ?? failure?.texts.message ?? slice.refusal ?? null;
    const isUndecided = problem === null && slice.refusal === undefined && this.peers.isUp(place.index);
    const isJoining = this.#state === 'running' && isUndecided;
    const other = [
      ...(slice.isOpen ? slice.files.troubles() : []),
      ...this.#published.troubles,
      ...(this.#address.trouble ? [this.#address.trouble] : []),
    ];
    return this.#kind.status({
      ...commonStatus(this.options, this.#spec, isJoining ? 'starting' : this.#state, {
        blocking: [problem, this.role.primary?.trouble ?? null],
        other,
      }),
      storage: { version: null, isLost: slice.failure?.code === 'StorageLost' },
      processes: slice.tasks.pids().length,
      guestMemoryBytes: slice.memoryBytes,
      refused: { ...this.options.transport.refused, frames: 0 },
      disk: slice.isOpen ? slice.files.counters : { readBytes: 0, writtenBytes: 0, operations: 0 },
      home: { index: place.index, epoch: place.epoch },
      poolUsedMiB: this.role.primary ? slice.files.measuredMiB : undefined,
    });
  }

  request<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    return this.#requests.request(method, params, context);
  }

  call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    return callContainer(this, method, params, context);
  }

  async update(spec: ContainerSpec): Promise<void> {
    if (spec.drvmId !== this.#spec.drvmId || spec.index !== this.#spec.index || spec.linux === undefined)
      throw new DrvsError('InvalidInput', msg`the spec is of container ${spec.index} of DRVM ${spec.drvmId}`);
    if (spec.generation < this.#spec.generation) return;
    this.#checkUse(spec);
    this.#spec = spec;
    this.options.transport.setPeers(spec.peers);
    this.role.specChanged();
    this.slice.update();
    this.#publish();
    this.role.primary?.system.recovery.check();
  }

  /** A node that the spec omits while its link is down has been fenced, so its tasks do not count. */
  #checkUse(spec: ContainerSpec): void {
    const { place, primary, movingTo } = this.role;
    checkUse({
      spec,
      before: this.#spec,
      home: (spec.homeEpoch ?? 0) >= place.epoch ? spec.home : place.index,
      memoryBytes: this.slice.memoryBytes,
      // The limit of /home is that of all slices together.
      fileBytes: 0,
      nameOf: (index) => this.peers.nameOf(index),
      processesOn: (index) => (primary && this.peers.isUp(index) ? primary.countOn(index) : 0),
      isGoingTo: (index) => index === movingTo,
    });
  }

  stop(graceMs: number, isAlone = false): Promise<void> {
    this.#stopping ??= this.#stop(graceMs, isAlone);
    return this.#stopping;
  }

  async #stop(graceMs: number, isAlone: boolean): Promise<void> {
    this.#state = 'stopping';
    this.#publish();
    const { primary } = this.role;
    await primary?.stop(graceMs, isAlone);
    await this.#kind.stopSlice(primary ? 0 : graceMs);
    this.#address.close();
    this.role.close();
    this.slice.close();
    await this.options.transport.close();
  }

  #publish(): void {
    const { network, storageOnly } = this.#spec;
    this.#published.set(this.#state === 'running' && !storageOnly ? network : undefined);
  }

  #peerUp(index: number): void {
    const node = this.peers.nameOf(index);
    if (this.role.primary) this.#emit({ kind: 'peer.back', pid: null, node, text: `${node} is reachable` });
  }

  #peerLost(index: number, reason: string, hasLeft: boolean): void {
    this.#kind.peerLost?.(index);
    const { primary, place } = this.role;
    const node = this.peers.nameOf(index);
    const isExpected = this.#state === 'stopping' || hasLeft || primary?.system.parts.nodes.isStopping(index);
    if (!isExpected && (primary || index === place.index))
      this.#emit({ kind: 'peer.lost', pid: null, node, text: `${node} is lost: ${reason}` });
    if (index === place.index) this.slice.relay.reset();
    primary?.system.nodeLost(index);
  }

  #emit(event: Omit<ContainerEvent, 'drvmId' | 'at'>): void {
    this.options.emit({ ...event, drvmId: this.#spec.drvmId, at: new Date().toISOString() });
  }
}
