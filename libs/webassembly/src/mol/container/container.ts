import { mkdirSync } from 'node:fs';
import { type ContainerMethod, type ContainerSpec, DrvsError, msg, type RpcContext } from '@drvs/contracts';
import type { DrvmMethod, Params, Reply } from '@drvs/dvos/driver';
import {
  type ContainerStatus,
  callContainer,
  checkUse,
  commonStatus,
  type DvosContainer,
  guestMemoryBytes,
} from '@drvs/dvos/driver';
import { collectGarbage } from '../../wasm/kernel/collect-garbage.js';
import { SUPERVISION } from '../servers/rs/rs.js';
import { BYTES_PER_SECOND_OF_MBPS, ContainerParts, type MolContainerOptions, placeIn } from './parts.js';

/** The interval of deadlock detection. */
const CHASE_EVERY_MS = 1_000;
/** The index of no container: the primary is not known yet. */
const NOBODY = -1;

/**
 * The lifecycle of one container of a `mol` DRVM: the IPC kernel, the guests of this node, and on the primary the servers PM,
 * VFS and TTY. Which container is the primary may change at any time (switchover/, replication/).
 *
 *     agent ──request──▶ Requests ──▶ Primary: table, migrations, files, output
 *                        │  │             │ systask
 *                        │  └─ on another container: forwarded over the control lane
 *                        ▼                ▼
 *                     Kernel: guests ◀── Systask ──▶ system tasks of the other containers
 *                        │ messages
 *                        ▼
 *                     IpcKernel ──▶ PM, VFS, TTY here, or by the transport on the primary
 */
export class MolContainer implements DvosContainer {
  readonly #parts: ContainerParts;
  readonly #chaser = setInterval(() => {
    this.#parts.ipc.chaseDeadlocks();
    this.#parts.kernel.repeatInterrupts();
  }, CHASE_EVERY_MS).unref();
  #beating: NodeJS.Timeout | undefined;
  #stopping: Promise<void> | null = null;

  constructor(options: MolContainerOptions) {
    this.#parts = new ContainerParts(options);
  }

  request<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    return this.#parts.requests.request(method, params, context);
  }

  call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    return callContainer(this, method, params, context);
  }

  /** @throws DrvsError when the data folder is damaged, Error when the port is taken. */
  async start(): Promise<void> {
    const { dataFolder, transport } = this.#parts.options;
    mkdirSync(dataFolder, { recursive: true, mode: 0o700 });
    const isPrimary = this.#parts.primaryIndex === this.#parts.spec.index;
    await this.#parts.replicas.open();
    await this.#parts.programs.open();
    const isClaimant = isPrimary
      ? !this.#parts.coldStart.mayOpenAlone()
      : this.#parts.replicas.isOn && this.#parts.switchover.target.undecided !== null;
    if (isClaimant) this.#parts.ipc.primaryChange.setPrimary(NOBODY);
    else if (isPrimary) {
      this.#parts.seat = this.#parts.suspension.open(this.#parts.record.primaryFolder);
      this.#parts.versions.opened(this.#parts.seat.storage.files);
      this.#parts.record.dropFormer();
      this.#parts.replicas.serve();
    }
    transport.events = {
      ipc: (peer, frame) => this.#parts.ipc.deliver(peer, frame),
      peerUp: (peer, incarnation) => this.#parts.peers.up(peer, incarnation),
      peerLost: (peer, reason, hasLeft) => this.#parts.peers.lost(peer, reason, hasLeft),
      control: (peer, rpc) => this.#parts.requests.serve(peer, rpc),
      drained: (peer) => this.#parts.inet.drained(peer),
    };
    transport.setPeers(this.#parts.spec.peers);
    await transport.start();
    this.#parts.state = 'running';
    this.#beating = setInterval(
      () => this.#beat(),
      (this.#parts.options.supervision ?? SUPERVISION).beatMs,
    ).unref();
    this.#applyGrants();
    void this.#parts.coldStart.run(isClaimant);
    this.#parts.role.started();
  }

  #beat(): void {
    this.#parts.inet.check();
    const seat = this.#parts.seat;
    seat?.primary.sched.tick(
      () => seat === this.#parts.seat && !this.#parts.switchover.isFrozen && this.#parts.state === 'running',
    );
  }

  /**
   * A newer spec; an older one changes nothing.
   * @throws DrvsError InvalidInput when it is another's; StateConflict when it allows less than is in use, or leaves a
   * node out that is in use. Then nothing was changed.
   */
  async update(spec: ContainerSpec): Promise<void> {
    if (spec.drvmId !== this.#parts.spec.drvmId || spec.index !== this.#parts.spec.index) {
      throw new DrvsError('InvalidInput', msg`the spec is of container ${spec.index} of DRVM ${spec.drvmId}`);
    }
    if (spec.generation < this.#parts.spec.generation) return;
    this.#requireFits(spec);
    if (spec.limits.diskGiB !== this.#parts.spec.limits.diskGiB) {
      await this.#parts.overflow.negotiate(spec);
      if (spec.generation < this.#parts.spec.generation) return;
      this.#requireFits(spec);
    }
    const isShrinking = spec.limits.memoryMiB < this.#parts.spec.limits.memoryMiB;
    this.#parts.spec = spec;
    this.#parts.kernel.memory.limitBytes = guestMemoryBytes(spec);
    this.#parts.kernel.scheduler.cpuMilli = spec.limits.cpuMilli;
    this.#parts.options.transport.setSendLimit(spec.limits.networkMbps * BYTES_PER_SECOND_OF_MBPS);
    this.#parts.seat?.storage.vfs.setLimit(this.#parts.diskBytes);
    this.#parts.nodes.setPeers(spec.peers);
    this.#parts.options.transport.setPeers(spec.peers);
    this.#parts.switchover.learn(placeIn(spec));
    this.#parts.versions.check();
    this.#parts.seat?.primary.protection.nodesChanged();
    this.#parts.overflow.updated();
    this.#applyGrants();
    if (isShrinking) collectGarbage();
    this.#parts.suspension.resume();
  }

  #requireFits(spec: ContainerSpec): void {
    const reported = placeIn(spec);
    checkUse({
      spec,
      before: this.#parts.spec,
      home: reported.epoch > this.#parts.switchover.place.epoch ? reported.index : this.#parts.primaryIndex,
      nameOf: (index) => this.#parts.nodes.nameOf(index),
      memoryBytes: this.#parts.kernel.memory.usedBytes,
      fileBytes: this.#parts.seat?.storage.vfs.usage().usedBytes ?? 0,
      usableBytes: this.#parts.overflow.usableBytes(spec),
      processesOn: (index) => this.#parts.seat?.primary.processesOn(index) ?? 0,
      isGoingTo: (index) => this.#parts.switchover.source.isGoingTo(index),
    });
    this.#parts.overflow.requireVacated(spec);
  }

  /** What the DRVM has of this node besides amounts. */
  #applyGrants(): void {
    this.#parts.devices.setDevices(
      this.#parts.nodes.nameOf(this.#parts.spec.index),
      this.#parts.spec.devices ?? [],
    );
    this.#parts.inet.setGrants(this.#parts.spec.network);
    this.#parts.diskGate.setRate(this.#parts.spec.tuning?.diskMiBps ?? 0);
    this.#parts.publishNodes();
  }

  status(): ContainerStatus {
    const hasFiles = this.#parts.seat !== null || this.#parts.replicas.storage !== null;
    return {
      ...commonStatus(this.#parts.options, this.#parts.spec, this.#parts.state, {
        blocking: [
          this.#parts.switchover.target.trouble,
          this.#parts.coldStart.trouble,
          this.#parts.suspension.trouble,
          ...this.#parts.inet.troubles,
        ],
        other: hasFiles
          ? [this.#parts.servers.trouble, this.#parts.scrubber.trouble, this.#parts.overflow.trouble]
          : [],
      }),
      resumeRefusal: this.#parts.suspension.refusal ?? undefined,
      resumeLoss: this.#parts.suspension.loss,
      storage: {
        version: this.#parts.versions.committed,
        isLost: this.#parts.coldStart.isLost,
        isPrimary: this.#parts.seat !== null,
      },
      extents: this.#parts.overflow.status,
      processes: this.#parts.kernel.size,
      guestMemoryBytes: this.#parts.kernel.memory.usedBytes,
      refused: {
        ...this.#parts.options.transport.refused,
        frames: this.#parts.ipc.counters.framesDropped + this.#parts.replicas.damagedFrames,
      },
      disk: { ...this.#parts.disk },
      diskHeldMs: this.#parts.diskGate.heldMs,
      ipc: this.#parts.ipc.usage,
      home: this.#parts.switchover.place,
      followers: this.#parts.replicas.followers,
    };
  }

  /** Ends the guests (SIGTERM, after `graceMs` SIGKILL), makes all files durable, closes the links. */
  stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stop(graceMs);
    return this.#stopping;
  }

  #endPrograms(graceMs: number): Promise<void> {
    const { seat, exits } = this.#parts;
    return seat === null ? exits.endGuests(graceMs) : seat.primary.stopAll(graceMs);
  }

  async #stop(graceMs: number): Promise<void> {
    this.#parts.state = 'stopping';
    clearInterval(this.#chaser);
    this.#parts.diskGate.setRate(0);
    clearInterval(this.#beating);
    this.#parts.switchover.close();
    this.#parts.coldStart.close();
    const lingering = this.#parts.replicas.stopping(graceMs);
    await this.#parts.suspension.close();
    await this.#parts.switchover.freeze.passGate();
    if (this.#parts.suspension.result === null) await this.#endPrograms(graceMs);
    await Promise.all([lingering, this.#parts.overflow.close(graceMs), this.#parts.versions.close()]);
    this.#parts.scrubber.close();
    this.#parts.forks.clear();
    this.#parts.kernel.close();
    this.#parts.devices.close();
    this.#parts.rs.close();
    this.#parts.inet.leave(this.#parts.primaryIndex);
    this.#parts.inet.close();
    this.#parts.reports.close();
    await this.#parts.options.transport.close();
    await this.#parts.replicas.close();
    this.#parts.seat?.storage.close();
    this.#parts.seat?.journal.close();
  }
}
