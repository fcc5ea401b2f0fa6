import type { ContainerEvent, ContainerSpec, DiskCounters, DrvsError, HomePlace } from '@drvs/contracts';
import { IpcKernel } from '@drvs/drvmm-core';
import type { LifecycleState } from '@drvs/dvos/driver';
import { type ContainerOptions, guestMemoryBytes, redirectTo } from '@drvs/dvos/driver';
import { endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import { ROOT_UID } from '../../abi/credentials.js';
import type { Server, ServerPort } from '../../abi/server.js';
import { ColdStart, type ColdStartHost } from '../../storage/durability/cold-start.js';
import { PrimaryRecord } from '../../storage/durability/primary-record.js';
import { Scrubber } from '../../storage/durability/scrubber.js';
import { Versions } from '../../storage/durability/versions.js';
import { dvosCalls } from '../../wasm/kernel/dvos-calls.js';
import { Kernel } from '../../wasm/kernel/kernel.js';
import { Modules } from '../../wasm/kernel/modules.js';
import type { GuestProcess } from '../../wasm/kernel/process.js';
import { Processor } from '../../wasm/kernel/processor.js';
import { Programs } from '../../wasm/programs.js';
import { wasiCalls, wasiUnstableCalls } from '../../wasm/wasi/index.js';
import { FileCaching } from '../cache/file-caching.js';
import { DEVICE_TIMEOUT_MS, DeviceTask, MAX_DRIVER_FAILURES } from '../devices/device-task.js';
import { InetTask } from '../inet/inet-task.js';
import { Nodes } from '../nodes/nodes.js';
import { EndReports, remoteSystask, Systask } from '../nodes/systask.js';
import type { PrimarySeat } from '../primary/seat.js';
import { withInputLog } from '../process-replication/logged-calls.js';
import { realSleep } from '../process-replication/protocol.js';
import { ReplicationTask } from '../process-replication/replication-task.js';
import { EarlyWrites, isContained } from '../replication/early-writes.js';
import { Replicas } from '../replication/replicas.js';
import { beginsWork } from '../servers/pm/pm.js';
import { ReincarnationServer, SUPERVISION, type Supervision } from '../servers/rs/rs.js';
import { type SupervisorHost, TaskSupervisor } from '../servers/rs/task-supervisor.js';
import { LocalForks } from '../slots/local-forks.js';
import type { FreeBytes } from '../suspend/image-folder.js';
import { Suspension } from '../suspend/suspension.js';
import type { SwitchoverStep } from '../switchover/host.js';
import { Switchover } from '../switchover/switchover.js';
import { DiskGate } from './disk-gate.js';
import { ExitReports } from './exit-reports.js';
import { LimitWarnings } from './limit-warnings.js';
import { Overflow } from './overflow.js';
import { PeerSessions, PRIMARY_RESTARTED } from './peer-sessions.js';
import { PrimaryRole } from './primary-role.js';
import { Requests } from './requests.js';
import { Servers } from './servers.js';

const GIB = 2 ** 30;
/** Of a limit given in Mbit/s. */
export const BYTES_PER_SECOND_OF_MBPS = 125_000;

export interface MolContainerOptions extends ContainerOptions {
  /** Called after each step of a switchover. */
  readonly onHomeStep?: (step: SwitchoverStep) => void;
  /** Puts something between a server and its messages: tests, which make servers fail. */
  readonly dress?: (server: Server, port: ServerPort) => Server;
  /** Measures the room for the image of a suspension. Default: what the host's disk has free. */
  readonly freeBytes?: FreeBytes;
  /** The least time between two scrubs. */
  readonly scrubRestMs?: number;
  /** What a GiB of a slice's disk stands for: tests, which fill slices. */
  readonly diskUnitBytes?: number;
  /** How RS supervises the servers, and for how long a device may not respond. */
  readonly supervision?: Supervision & { readonly patienceMs?: number };
}

/** The components of one container, wired to each other, and the state that they share. */
export class ContainerParts {
  readonly options: MolContainerOptions;
  readonly ipc: IpcKernel;
  readonly kernel: Kernel;
  readonly systask: Systask;
  readonly nodes: Nodes;
  readonly reports: EndReports;
  readonly forks: LocalForks = new LocalForks({
    kernel: () => this.kernel,
    isPrimary: () => this.seat !== null,
    askPrimary: (request) => this.requests.askForSlots(request),
  });
  readonly devices: DeviceTask;
  readonly inet: InetTask;
  readonly programs: Programs;
  readonly switchover: Switchover;
  readonly record: PrimaryRecord;
  readonly replicas: Replicas;
  readonly replication: ReplicationTask;
  readonly caching: FileCaching;
  readonly versions: Versions;
  readonly scrubber: Scrubber;
  readonly coldStart: ColdStart;
  readonly suspension: Suspension;
  readonly overflow: Overflow;
  readonly rs: ReincarnationServer;
  readonly schedSupervisor: TaskSupervisor;
  /** Since this process started, in all the times that it was the primary. */
  readonly disk: DiskCounters = { readBytes: 0, writtenBytes: 0, operations: 0 };
  readonly diskGate: DiskGate;
  readonly limitWarnings: LimitWarnings = new LimitWarnings((pid, text) =>
    this.options.emit(this.event('process.limited', pid, this.spec.index, text)),
  );
  spec: ContainerSpec;
  /** While this container is the primary. */
  seat: PrimarySeat | null = null;
  state: LifecycleState = 'starting';
  readonly peers: PeerSessions = new PeerSessions(this);
  readonly role: PrimaryRole = new PrimaryRole(this);
  readonly servers: Servers = new Servers(this);
  readonly exits: ExitReports = new ExitReports(this);
  readonly requests: Requests = new Requests(this);

  constructor(options: MolContainerOptions) {
    const { spec, transport } = options;
    this.options = options;
    this.spec = spec;
    this.suspension = new Suspension(this);
    this.record = new PrimaryRecord(options.dataFolder, placeIn(spec), spec.replication !== undefined);
    this.ipc = new IpcKernel({
      index: spec.index,
      home: this.record.place.index,
      nowMs: () => performance.now(),
      network: {
        send: (peer, frame) => {
          if (!transport.sendIpc(peer, frame)) this.inet.behind(peer);
        },
      },
    });
    this.diskGate = new DiskGate(
      this.ipc,
      this.disk,
      (process, fd) => this.seat?.storage.vfs.isStored(process, fd) ?? false,
    );
    const supervision: Supervision & SupervisorHost = {
      ...(options.supervision ?? SUPERVISION),
      report: (text) => this.options.emit(this.event('server.restarted', null, spec.index, text)),
      giveUp: (reason) => this.restart(reason),
    };
    this.schedSupervisor = new TaskSupervisor('SCHED', supervision, () => this.seat?.primary.sched.renew());
    this.inet = new InetTask({
      supervision,
      peers: () => this.peers.incarnations.keys(),
      ipc: this.ipc,
      gate: transport.gate,
      listenOn: spec.peers.find(({ index }) => index === spec.index)?.host ?? '127.0.0.1',
      forbidden: options.forbiddenHosts ?? [],
      isUp: (place) => this.ipc.isUp(place),
      countReceived: (bytes) => transport.countReceived(bytes),
      rouse: (endpoint) => this.kernel.rouse(endpoint),
    });
    const container = this;
    this.caching = new FileCaching({
      index: spec.index,
      isPrimary: () => this.seat !== null,
      locate: (endpoint) => this.ipc.locate(endpoint),
      control: (peer) => transport.control(peer),
      recalled: () => this.replicas.shipper.recalled(),
    });
    const earlyWrites = new EarlyWrites({
      isContained: (caller) => isContained(caller as GuestProcess),
      rouse: (endpoint) => this.kernel.rouse(endpoint),
    });
    const calls = this.forks.wrap({
      wasi_snapshot_preview1: wasiCalls,
      wasi_unstable: wasiUnstableCalls,
      dvos: dvosCalls({
        index: spec.index,
        get name() {
          return container.nodes.nameOf(spec.index);
        },
        get count() {
          return container.nodes.count;
        },
      }),
    });
    const cached = this.caching.calls.wrap(calls);
    const processor = new Processor(
      spec.replication === undefined ? cached : earlyWrites.guard(withInputLog(cached)),
    );
    this.kernel = new Kernel({
      ipc: this.ipc,
      processor,
      modules: new Modules(),
      streams: this.inet.guests,
      serveLocally: (process, server, data) => this.replicas.local.read(process, server, data),
      memoryLimitBytes: guestMemoryBytes(spec),
      onEnded: (identity, ending, cpuMs) =>
        earlyWrites.ended(identity.endpoint, () =>
          this.forks.whenRegistered(identity.endpoint, () => this.exits.ended(identity, ending, cpuMs)),
        ),
      findMemory: (process, bytes) => this.requests.askForMemory(process, bytes),
      onLimited: ({ pid, args }, text) => this.limitWarnings.about(pid, args.join(' '), text),
      logOf: (process, packed) => this.replication.logOf(process, packed),
    });
    this.replication = new ReplicationTask({
      index: spec.index,
      kernel: this.kernel,
      sleep: realSleep,
      primaryIndex: () => this.primaryIndex,
      nameOf: (index) => this.nodes.nameOf(index),
      control: (peer) => transport.control(peer),
      unsettled: ({ endpoint }) => earlyWrites.unreleased(endpoint),
      deposit: ({ endpoint }, make) => {
        // During a freeze the ledger may have been packed for another primary already.
        if (this.seat === null || this.switchover.isFrozen) return false;
        this.replicas.recorder.deposit(endpoint, make());
        return true;
      },
      backupFailed: (endpoint, peer) => this.seat?.primary.protection.backupFailed(endpoint, peer),
    });
    this.kernel.scheduler.cpuMilli = spec.limits.cpuMilli;
    transport.setSendLimit(spec.limits.networkMbps * BYTES_PER_SECOND_OF_MBPS);
    this.systask = new Systask({
      index: spec.index,
      kernel: this.kernel,
      forks: this.forks,
      cpuMilli: () => this.spec.limits.cpuMilli,
      drivers: () => this.devices.record,
      tasks: () => [
        ...(this.seat === null ? [] : [this.schedSupervisor.record]),
        this.inet.supervisor.record,
      ],
      reads: () => this.replicas.local.current?.follower.reads ?? { vfs: 0, pm: 0 },
      control: (peer) => transport.control(peer),
    });
    this.nodes = new Nodes(
      (index, name) =>
        index === spec.index ? this.systask.local : remoteSystask(() => transport.control(index), name),
      (index) => index === spec.index || transport.isUp(index),
      (index) => this.replicas.isSilent(index),
    );
    this.nodes.setPeers(spec.peers);
    this.rs = new ReincarnationServer({
      ipc: this.ipc,
      ...supervision,
      serve: (server, message, data) => {
        // A freeze waits for the work that is in progress, and programs could begin more forever.
        const mustWait = this.switchover.isFrozen && beginsWork(server.endpoint, message.type);
        if (mustWait && this.ipc.postpone(server.endpoint, message, data)) return;
        if (this.diskGate.admits(server.endpoint, message, data))
          this.replicas.recorder.serve(server, message, data);
      },
      cancelled: (server, caller) => this.replicas.recorder.cancelled(server, caller),
      released: () => this.replicas.dismiss(),
      renew: () => this.servers.restart(),
      isPaused: () => this.switchover.isFrozen || this.seat === null,
      isRoot: (endpoint) => this.seat?.primary.table.byEndpoint(endpoint)?.credentials.euid === ROOT_UID,
      setInstances: (count) => this.replicas.membership.setInstances(count),
    });
    this.reports = new EndReports(() => transport.control(this.switchover.place.index));
    this.devices = new DeviceTask({
      ipc: this.ipc,
      life: options.incarnation,
      failuresMost: options.supervision?.failuresMost ?? MAX_DRIVER_FAILURES,
      patienceMs: options.supervision?.patienceMs ?? DEVICE_TIMEOUT_MS,
      others: (message, data) =>
        this.replicas.batches.receive(message, data) || this.inet.take(message, data),
      report: (text) => this.options.emit(this.event('server.restarted', null, spec.index, text)),
    });
    this.programs = new Programs(options.dataFolder, options.instrument, this.kernel.memory);
    const storageHost = this.#storageHost();
    this.versions = new Versions(storageHost, (stamp) => this.replicas.shipper.replicate(stamp));
    this.scrubber = new Scrubber(storageHost, options.scrubRestMs);
    this.overflow = new Overflow(this);
    this.coldStart = new ColdStart(storageHost, this.versions);
    this.switchover = new Switchover(
      {
        index: spec.index,
        ipc: this.ipc,
        nodes: this.nodes,
        programs: this.programs,
        control: (peer) => transport.control(peer),
        incarnationOf: (peer) => this.peers.incarnationOf(peer),
        diskBytes: () => this.sliceBytes,
        makeRoom: (to) => this.overflow.makeRoom(to),
        seat: () => this.seat,
        open: (folder, former) => this.servers.open(folder, former),
        take: (seat, incarnations) => this.role.take(seat, incarnations),
        leave: () => this.role.leave(),
        primaryChanged: () => this.peers.primaryChanged(),
        primaryRestarted: () => this.peers.primaryRestarted(),
        handOver: (to) => this.replicas.handOver(to),
        follow: (...copy) => this.replicas.local.follow(...copy),
        unfollow: () => this.replicas.local.unfollow(),
        scrub: () => this.scrubber.scrub(),
        thawed: () => {
          this.exits.releaseHeld();
          this.ipc.primaryChange.resumePostponed();
        },
        onStep: (step) => options.onHomeStep?.(step),
        restart: (reason) => this.restart(reason),
      },
      this.record,
    );
    this.replicas = new Replicas(
      {
        index: spec.index,
        incarnation: options.incarnation,
        dataFolder: options.dataFolder,
        ipc: this.ipc,
        nodes: this.nodes,
        programs: this.programs,
        record: this.record,
        switchover: this.switchover,
        earlyWrites,
        caching: this.caching,
        peers: () => this.spec.peers,
        heldBytes: (index) => this.seat?.storage.extents.map.heldBytes.get(index) ?? 0,
        isAlive: async (peer) => transport.isAlive?.(peer) ?? false,
        control: (peer) => transport.control(peer),
        incarnationOf: (peer) => this.peers.incarnationOf(peer),
        seat: () => this.seat,
        openStorage: (...parts) => this.servers.openStorage(...parts),
        portOf: (endpoint) => this.servers.portOf(endpoint),
        takeOver: (epoch, storage, tables) => this.role.takeOver(epoch, storage, tables),
        versions: this.versions,
        suspendedAtStop: () => this.suspension.atStop,
        isSuspended: (folder) => this.suspension.covers(folder),
        fellSilent: (peer) => this.seat?.primary.protection.nodeSilent(peer),
        giveUp: () => this.abandonGuests('node lost: the DRVM has no primary'),
        restart: (reason) => this.restart(reason),
      },
      spec.replication,
    );
  }

  #storageHost(): ColdStartHost {
    const { dataFolder, transport, emit } = this.options;
    return {
      dataFolder,
      emit,
      record: this.record,
      spec: () => this.spec,
      control: (peer) => (this.replicas.isSilent(peer) ? undefined : transport.control(peer)),
      incarnationOf: (peer) => this.peers.incarnationOf(peer),
      primary: () => this.seat?.storage ?? null,
      replica: () => this.replicas.storage,
      willStamp: (version) => this.suspension.willStamp(version),
      isSuspended: (folder) => this.suspension.covers(folder),
      isPacking: () => this.switchover.freeze.isPacking,
      isReceiving: () => this.switchover.target.isReceiving,
      askGroup: (command) => this.replicas.askGroup(command),
      endProcesses: () => this.abandonGuests(PRIMARY_RESTARTED),
      resume: () => this.role.resume(),
      serves: ({ index }) => {
        this.ipc.primaryChange.setPrimary(index);
        this.peers.primaryChanged();
      },
      restart: (reason) => this.restart(reason),
    };
  }

  get primaryIndex(): number {
    return this.switchover.place.index;
  }

  redirect(): DrvsError {
    return redirectTo(this.switchover.place, this.nodes.nameOf(this.primaryIndex));
  }

  /** Processes may ask for the nodes by name. */
  publishNodes(): void {
    this.seat?.storage.vfs.setNodes(this.spec.peers.map(({ index, nodeName }) => [index, nodeName]));
  }

  /** To the primary, whenever it has changed or is reachable again. */
  announce(): void {
    this.devices.announce();
    this.inet.announce();
    this.forks.primaryChanged();
  }

  abandonGuests(reason: string): void {
    this.kernel.endAll(endingOfSignal(SIGKILL, reason));
    this.replication.dropBackups();
    this.inet.clear();
    this.forks.clear();
    this.reports.clear();
  }

  restart(reason: string): void {
    if (this.options.restart !== undefined) this.options.restart(reason);
    else
      setImmediate(() => {
        throw new Error(reason);
      });
  }

  event(kind: ContainerEvent['kind'], pid: number | null, index: number, text: string): ContainerEvent {
    const node = this.nodes.nameOf(index);
    return { kind, drvmId: this.spec.drvmId, pid, node, text, at: new Date().toISOString() };
  }

  /** What the DRVM's files may occupy. */
  get diskBytes(): number {
    return this.overflow.usableBytes(this.spec);
  }

  /** The disk of this container's slice. */
  get sliceBytes(): number {
    return this.spec.limits.diskGiB * this.diskUnitBytes;
  }

  get diskUnitBytes(): number {
    return this.options.diskUnitBytes ?? GIB;
  }
}

export function placeIn({ home, homeEpoch = 0 }: ContainerSpec): HomePlace {
  return { index: home, epoch: homeEpoch };
}
