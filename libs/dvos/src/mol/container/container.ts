import { mkdirSync } from 'node:fs';
import {
  type ContainerEvent,
  type ContainerMethod,
  ContainerMethods,
  type ContainerSpec,
  type DiskCounters,
  DrvsError,
  type HomePlace,
  type RpcContext,
  type RpcPeer,
  withBody,
} from '@drvs/contracts';
import { type Endpoint, IpcKernel, LEFT_DRVM, PM, VFS } from '@drvs/drvmm-core';
import type { z } from 'zod';
import { ROOT_UID } from '../../abi/credentials.js';
import { type Ending, endingOfSignal } from '../../abi/ending.js';
import type { Server, ServerPort } from '../../abi/server.js';
import { SIGKILL, SIGTERM } from '../../abi/signals.js';
import {
  type ContainerOptions,
  type ContainerStatus,
  type DvosContainer,
  guestMemoryBytes,
  parseParameters,
} from '../../driver/container.js';
import { heedBranchHints } from '../../loader/engine.js';
import { ColdStart, type ColdStartHost } from '../../storage/durability/cold-start.js';
import { HomeRecord } from '../../storage/durability/primary-record.js';
import { Scrubber } from '../../storage/durability/scrubber.js';
import { Versions } from '../../storage/durability/versions.js';
import { openStorage, type Storage, type StorageHandover } from '../../storage/storage.js';
import { dvosCalls } from '../../wasm/kernel/dvos-calls.js';
import { giveMemoryBack } from '../../wasm/kernel/give-memory-back.js';
import { Kernel } from '../../wasm/kernel/kernel.js';
import { Modules } from '../../wasm/kernel/modules.js';
import type { GuestProcess, ProcessIdentity } from '../../wasm/kernel/process.js';
import { Processor } from '../../wasm/kernel/processor.js';
import { Programs } from '../../wasm/programs.js';
import { wasiCalls, wasiUnstableCalls } from '../../wasm/wasi/index.js';
import { FileCaching } from '../cache/file-caching.js';
import { DEVICE_PATIENCE_MS, DeviceTask, DRIVER_FAILURES_MOST } from '../devices/device-task.js';
import { InetTask } from '../inet/inet-task.js';
import { Nodes } from '../nodes/nodes.js';
import { EndedReport, EndReports, PM_ENDED, remoteSystask, Systask } from '../nodes/systask.js';
import { performAtHome } from '../primary/methods.js';
import { Home, type HomeState, type Household } from '../primary/primary.js';
import { ProcessJournal } from '../processes/process-journal.js';
import { EarlyWrites, isContained } from '../replication/early-writes.js';
import { Replicas } from '../replication/replicas.js';
import { Pm } from '../servers/pm/pm.js';
import { ReincarnationServer, SUPERVISION, type Supervision } from '../servers/rs/rs.js';
import { salvage } from '../servers/rs/salvage.js';
import { type SupervisorHost, TaskSupervisor } from '../servers/rs/task-supervisor.js';
import { LocalForks } from '../slots/local-forks.js';
import { PM_SLOTS, SlotAnswer, SlotRequest } from '../slots/protocol.js';
import { elsewhere, homeIsElsewhere } from '../switchover/methods.js';
import { abandonSeat, HomeMoves, type HomeSeat, type HomeStep } from '../switchover/switchover.js';
import { installAccounts } from '../userland/accounts.js';
import { installSystemPrograms } from '../userland/system-programs.js';
import { checkUse } from './container-use.js';
import { DiskGate } from './disk-gate.js';
import { AskedCall, HomeSilent, OWN_METHODS, WAITING_METHODS } from './forwarded-call.js';
import { Complaints } from './limit-warnings.js';

const MIB = 1_048_576;
const GIB = 1_024 * MIB;
/** Of a limit given in Mbit/s. */
const BYTES_PER_SECOND_OF_MBPS = 125_000;
/** Calls of users that are passed on to home: they may wait for the end of a process. */
const NO_TIMEOUT_MS = Number.POSITIVE_INFINITY;
/** After a stop, reports of ends get so long to reach home. */
const REPORTS_GRACE_MS = 2_000;
const POLL_MS = 20;
/** So often calls are looked for that would wait for ever. */
const CHASE_EVERY_MS = 1_000;
const HOME_RESTARTED = 'the DRVM’s home container was restarted';
/** The index of no container: who is home is yet to be said. */
const NOBODY = -1;

/** A call for home that finds it nowhere is made again so often, so far apart: home is moving. */
const HOME_TRIES = 100;
const HOME_RETRY_MS = 100;

export interface MolContainerOptions extends ContainerOptions {
  /** Told of the steps of a move of home, each as it has been taken. */
  readonly onHomeStep?: (step: HomeStep) => void;
  /** Puts something between a server and its messages: tests, which make servers fail. */
  readonly dress?: (server: Server, port: ServerPort) => Server;
  /** The least time between two scrubs. */
  readonly scrubRestMs?: number;
  /** How RS looks after the servers, and for how long a device may not answer. */
  readonly supervision?: Supervision & { readonly patienceMs?: number };
}

/**
 * One container of a DRVM whose DVOS is `mol`: the IPC kernel, the guests of this node, and at home the servers PM, VFS
 * and TTY. Which container is home may change at any time (switchover/).
 *
 *     agent ──call──▶ MolContainer ──▶ HomeSeat: table, migrations, files, output
 *                        │  │             │ systask
 *                        │  └─ not home: passed on to home over the control lane
 *                        ▼                ▼
 *                     Kernel: guests ◀── Systask ──▶ system tasks of the other containers
 *                        │ messages
 *                        ▼
 *                     IpcKernel ──▶ PM, VFS, TTY here, or by the transport at home
 */
export class MolContainer implements DvosContainer {
  readonly #o: MolContainerOptions;
  readonly #ipc: IpcKernel;
  readonly #kernel: Kernel;
  readonly #systask: Systask;
  readonly #nodes: Nodes;
  readonly #reports: EndReports;
  readonly #forks = new LocalForks({
    kernel: () => this.#kernel,
    isHome: () => this.#seat !== null,
    askHome: (request) => this.#askForSlots(request),
  });
  readonly #devices: DeviceTask;
  readonly #inet: InetTask;
  readonly #programs: Programs;
  readonly #moves: HomeMoves;
  readonly #record: HomeRecord;
  readonly #replicas: Replicas;
  readonly #caching: FileCaching;
  readonly #versions: Versions;
  readonly #scrubber: Scrubber;
  readonly #coldStart: ColdStart;
  /** Of the sessions with the peers that are up. */
  readonly #incarnations = new Map<number, string>();
  /** Ends of processes that came while home, which is here, was frozen or damaged. */
  #heldEnds: EndedReport[] = [];
  #spec: ContainerSpec;
  readonly #rs: ReincarnationServer;
  readonly #schedSupervisor: TaskSupervisor;
  /** How often the servers have begun here. */
  #serversLife = 0;
  /** While this container is home. */
  #seat: HomeSeat | null = null;
  #state: 'starting' | 'running' | 'stopping' = 'starting';
  #homeIncarnation: string | null = null;
  /** The session with home has ended, and no other home is known. */
  #isHomeMissed = false;
  #beating: NodeJS.Timeout | undefined;
  #stopping: Promise<void> | null = null;
  /** Since this process started, in all the times that it was home. */
  readonly #disk: DiskCounters = { readBytes: 0, writtenBytes: 0, operations: 0 };
  readonly #diskGate: DiskGate;
  readonly #chaser = setInterval(() => {
    this.#ipc.chaseDeadlocks();
    this.#kernel.repeatInterrupts();
  }, CHASE_EVERY_MS).unref();
  readonly #complaints = new Complaints((pid, text) =>
    this.#o.emit(this.#event('process.limited', pid, this.#spec.index, text)),
  );
  /** Why files cannot be stored at present, if they cannot. */
  #trouble: string | null = null;

  constructor(options: MolContainerOptions) {
    const { spec, transport } = options;
    this.#o = options;
    this.#spec = spec;
    this.#record = new HomeRecord(options.dataFolder, placeIn(spec), spec.replication !== undefined);
    this.#ipc = new IpcKernel({
      index: spec.index,
      home: this.#record.place.index,
      nowMs: () => performance.now(),
      network: {
        send: (peer, frame) => {
          if (!transport.sendIpc(peer, frame)) this.#inet.behind(peer);
        },
      },
    });
    this.#diskGate = new DiskGate(
      this.#ipc,
      this.#disk,
      (process, fd) => this.#seat?.storage.vfs.isStored(process, fd) ?? false,
    );
    const supervision: Supervision & SupervisorHost = {
      ...(options.supervision ?? SUPERVISION),
      say: (text) => this.#o.emit(this.#event('server.restarted', null, spec.index, text)),
      giveUp: (reason) => this.#restart(reason),
    };
    this.#schedSupervisor = new TaskSupervisor('SCHED', supervision, () => this.#seat?.home.sched.renew());
    this.#inet = new InetTask({
      supervision,
      peers: () => this.#incarnations.keys(),
      ipc: this.#ipc,
      gate: transport.gate,
      listenOn: spec.peers.find(({ index }) => index === spec.index)?.host ?? '127.0.0.1',
      forbidden: options.forbiddenHosts ?? [],
      isUp: (place) => this.#ipc.isUp(place),
      countReceived: (bytes) => transport.countReceived(bytes),
      rouse: (endpoint) => this.#kernel.rouse(endpoint),
    });
    const container = this;
    heedBranchHints();
    this.#caching = new FileCaching({
      index: spec.index,
      isHome: () => this.#seat !== null,
      locate: (endpoint) => this.#ipc.locate(endpoint),
      control: (peer) => transport.control(peer),
      recalled: () => this.#replicas.recalled(),
    });
    const earlyWrites = new EarlyWrites({
      isContained: (caller) => isContained(caller as GuestProcess),
      rouse: (endpoint) => this.#kernel.rouse(endpoint),
    });
    const calls = this.#forks.wrap({
      wasi_snapshot_preview1: wasiCalls,
      wasi_unstable: wasiUnstableCalls,
      dvos: dvosCalls({
        index: spec.index,
        get name() {
          return container.#nodes.nameOf(spec.index);
        },
        get count() {
          return container.#nodes.count;
        },
      }),
    });
    const cached = this.#caching.calls.wrap(calls);
    const processor = new Processor(spec.replication === undefined ? cached : earlyWrites.guard(cached));
    this.#kernel = new Kernel({
      ipc: this.#ipc,
      processor,
      modules: new Modules(),
      streams: this.#inet.guests,
      answerHere: (process, server, data) => this.#replicas.read(process, server, data),
      memoryLimitBytes: guestMemoryBytes(spec),
      onEnded: (identity, ending, cpuMs) =>
        earlyWrites.ended(identity.endpoint, () =>
          this.#forks.whenRegistered(identity.endpoint, () => this.#ended(identity, ending, cpuMs)),
        ),
      onLimited: ({ pid, args }, text) => this.#complaints.about(pid, args.join(' '), text),
    });
    this.#kernel.scheduler.cpuMilli = spec.limits.cpuMilli;
    transport.setSendLimit(spec.limits.networkMbps * BYTES_PER_SECOND_OF_MBPS);
    this.#systask = new Systask({
      index: spec.index,
      kernel: this.#kernel,
      forks: this.#forks,
      cpuMilli: () => this.#spec.limits.cpuMilli,
      drivers: () => this.#devices.record,
      tasks: () => [
        ...(this.#seat === null ? [] : [this.#schedSupervisor.record]),
        this.#inet.supervisor.record,
      ],
      reads: () => this.#replicas.reads,
      control: (peer) => transport.control(peer),
    });
    this.#nodes = new Nodes(
      (index, name) =>
        index === spec.index ? this.#systask.local : remoteSystask(() => transport.control(index), name),
      (index) => index === spec.index || transport.isUp(index),
      (index) => this.#replicas.isSilent(index),
    );
    this.#nodes.setPeers(spec.peers);
    this.#rs = new ReincarnationServer({
      ipc: this.#ipc,
      ...supervision,
      serve: (server, message, data) => {
        if (this.#diskGate.admits(server.endpoint, message, data))
          this.#replicas.recorder.serve(server, message, data);
      },
      cancelled: (server, caller) => this.#replicas.recorder.cancelled(server, caller),
      released: () => this.#replicas.dismiss(),
      renew: () => this.#renewServers(),
      isStill: () => this.#moves.isFrozen || this.#seat === null,
      isRoot: (endpoint) => this.#seat?.home.table.byEndpoint(endpoint)?.credentials.euid === ROOT_UID,
      setInstances: (count) => this.#replicas.setInstances(count),
    });
    this.#reports = new EndReports(() => transport.control(this.#moves.place.index));
    this.#devices = new DeviceTask({
      ipc: this.#ipc,
      life: options.incarnation,
      failuresMost: options.supervision?.failuresMost ?? DRIVER_FAILURES_MOST,
      patienceMs: options.supervision?.patienceMs ?? DEVICE_PATIENCE_MS,
      others: (message, data) =>
        this.#replicas.batches.receive(message, data) || this.#inet.take(message, data),
      say: (text) => this.#o.emit(this.#event('server.restarted', null, spec.index, text)),
    });
    this.#programs = new Programs(options.dataFolder, options.instrument, this.#kernel.memory);
    const storageHost = this.#storageHost();
    this.#versions = new Versions(storageHost, (stamp) => this.#replicas.replicate(stamp));
    this.#scrubber = new Scrubber(storageHost, options.scrubRestMs);
    this.#coldStart = new ColdStart(storageHost, this.#versions);
    this.#moves = new HomeMoves(
      {
        index: spec.index,
        ipc: this.#ipc,
        nodes: this.#nodes,
        programs: this.#programs,
        control: (peer) => transport.control(peer),
        incarnationOf: (peer) => this.#incarnationOf(peer),
        diskBytes: () => this.#spec.limits.diskGiB * GIB,
        seat: () => this.#seat,
        open: (folder, former) => this.#openSeat(folder, former),
        take: (seat, incarnations) => this.#takeSeat(seat, incarnations),
        leave: () => this.#leaveSeat(),
        homeChanged: () => this.#homeChanged(),
        homeResumed: () => this.#homeResumed(),
        hand: (to) => this.#replicas.hand(to),
        follow: (...copy) => this.#replicas.follow(...copy),
        unfollow: () => this.#replicas.unfollow(),
        scrub: () => this.#scrubber.scrub(),
        thawed: () => this.#giveHeldEnds(),
        onStep: (step) => options.onHomeStep?.(step),
        restart: (reason) => this.#restart(reason),
      },
      this.#record,
    );
    this.#replicas = new Replicas(
      {
        index: spec.index,
        life: options.incarnation,
        dataFolder: options.dataFolder,
        ipc: this.#ipc,
        nodes: this.#nodes,
        programs: this.#programs,
        moves: this.#moves,
        earlyWrites,
        caching: this.#caching,
        peers: () => this.#spec.peers,
        isAlive: async (peer) => transport.isAlive?.(peer) ?? false,
        control: (peer) => transport.control(peer),
        incarnationOf: (peer) => this.#incarnationOf(peer),
        seat: () => this.#seat,
        openStorage: (...parts) => this.#openStorage(...parts),
        portOf: (endpoint) => this.#portOf(endpoint),
        succeed: (epoch, storage, household) => this.#succeed(epoch, storage, household),
        versions: this.#versions,
        giveUp: () => this.#givenUp('node lost: the DRVM has no home'),
        restart: (reason) => this.#restart(reason),
      },
      spec.replication,
    );
  }

  #storageHost(): ColdStartHost {
    const { dataFolder, transport, emit } = this.#o;
    return {
      dataFolder,
      emit,
      record: this.#record,
      spec: () => this.#spec,
      control: (peer) => (this.#replicas.isSilent(peer) ? undefined : transport.control(peer)),
      incarnationOf: (peer) => this.#incarnationOf(peer),
      primary: () => this.#seat?.storage ?? null,
      replica: () => this.#replicas.storage,
      isPacking: () => this.#moves.isPacking,
      isReceiving: () => this.#moves.isReceiving,
      askGroup: (command) => this.#replicas.askGroup(command),
      endProcesses: () => this.#givenUp(HOME_RESTARTED),
      resume: () => this.#resume(),
      serves: ({ index }) => {
        this.#ipc.setHome(index);
        this.#homeChanged();
      },
      restart: (reason) => this.#restart(reason),
    };
  }

  /** Of the session with the peer now, or of this process; null: there is none. */
  #incarnationOf(peer: number): string | null {
    return peer === this.#spec.index ? this.#o.incarnation : (this.#incarnations.get(peer) ?? null);
  }

  get #homeIndex(): number {
    return this.#moves.place.index;
  }

  /** @throws DrvsError when the data folder is damaged, Error when the port is taken. */
  async start(): Promise<void> {
    const { dataFolder, transport } = this.#o;
    mkdirSync(dataFolder, { recursive: true, mode: 0o700 });
    const isHome = this.#homeIndex === this.#spec.index;
    await this.#replicas.open();
    await this.#programs.open();
    const isClaimant = isHome
      ? !this.#coldStart.mayOpenAlone()
      : this.#replicas.isOn && this.#moves.isUndecided;
    if (isClaimant) this.#ipc.setHome(NOBODY);
    else if (isHome) {
      this.#seat = this.#openSeat(this.#record.homeFolder);
      this.#versions.opened(this.#seat.storage.files);
      this.#record.dropFormer();
      this.#replicas.serve();
    }
    transport.events = {
      ipc: (peer, frame) => this.#ipc.deliver(peer, frame),
      peerUp: (peer, incarnation, version) => this.#peerUp(peer, incarnation, version),
      peerLost: (peer, reason) => this.#peerLost(peer, reason),
      control: (peer, rpc) => this.#serve(peer, rpc),
      drained: (peer) => this.#inet.drained(peer),
    };
    transport.setPeers(this.#spec.peers);
    await transport.start();
    this.#state = 'running';
    this.#beating = setInterval(() => this.#beat(), (this.#o.supervision ?? SUPERVISION).beatMs).unref();
    this.#setGiven();
    void this.#coldStart.run(isClaimant);
    this.#sayRestarted();
  }

  #beat(): void {
    this.#inet.check();
    const seat = this.#seat;
    seat?.home.sched.tick(() => seat === this.#seat && !this.#moves.isFrozen && this.#state === 'running');
  }

  #sayRestarted(): void {
    if (this.#seat === null || this.#seat.journal.former.length === 0) return;
    this.#o.emit(this.#event('system.restarted', null, this.#spec.index, 'the home container was restarted'));
  }

  /** This container was elected at a cold start: its record names it, and its copy. */
  #resume(): void {
    const { index, epoch } = this.#record.place;
    this.#isHomeMissed = true;
    const seat = this.#openSeat(this.#record.homeFolder);
    this.#ipc.pauseServers();
    this.#record.dropFormer();
    this.#moves.succeed(epoch, seat, [], new Map(this.#incarnations).set(index, this.#o.incarnation));
    this.#sayRestarted();
  }

  /** Home was lost, and this container has had all that it had. */
  #succeed(epoch: number, storage: Storage, household: Household): void {
    const journal = new ProcessJournal(this.#record.folderOf(epoch));
    const { table, places } = household;
    journal.catchUp(table.entries, { lastPid: table.lastPid, lastGeneration: table.generation });
    const seat = this.#seatOf(journal, storage, household);
    this.#ipc.pauseServers();
    this.#moves.succeed(
      epoch,
      seat,
      places,
      new Map(this.#incarnations).set(this.#spec.index, this.#o.incarnation),
    );
    void seat.home.recover(household);
  }

  /** Opens what a home keeps and binds its servers. With `former`, it goes on where another home stopped. */
  #openSeat(folder: string, former?: HomeState): HomeSeat {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const journal = new ProcessJournal(folder);
    const storage = this.#openStorage(folder, (endpoint) => this.#portOf(endpoint), former);
    if (former === undefined) {
      const known = new Set(journal.former.map(({ pid }) => pid));
      // A replica has the output of processes that its journal does not know.
      for (const pid of storage.tty.pids())
        if (pid > journal.lastPid && !known.has(pid)) journal.lastPid = Math.max(journal.lastPid, pid);
      installSystemPrograms(storage.vfs);
      installAccounts(storage.vfs);
    }
    return this.#seatOf(journal, storage, former);
  }

  /** The servers that keep things, for home, or for a container that keeps step with it. */
  #openStorage(
    dataFolder: string,
    port: (endpoint: Endpoint) => ServerPort,
    handover?: StorageHandover,
  ): Storage {
    const storage = openStorage({
      dataFolder,
      diskBytes: this.#spec.limits.diskGiB * GIB,
      port,
      handover,
      lessor: this.#caching,
      // With replicas, what was written to a pipe must outlive the writer's node.
      placeOf: this.#replicas.isOn ? undefined : (endpoint) => this.#ipc.locate(endpoint),
      onDevice: (isThere, path) => {
        if (this.#seat === null) return;
        const kind = isThere ? 'device.plugged' : 'device.unplugged';
        this.#o.emit(this.#event(kind, null, this.#spec.index, `${path} is ${isThere ? 'there' : 'gone'}`));
      },
      onLimited: (endpoint, text) => {
        const entry = this.#seat?.home.table.byEndpoint(endpoint);
        if (entry !== undefined) this.#complaints.about(entry.pid, entry.command, text);
      },
      counters: this.#disk,
      onTrouble: (trouble) => {
        this.#trouble = trouble;
      },
      awaitsRepair: (message, data) => {
        const repair = this.#seat === null ? null : this.#scrubber.takeRepair();
        void repair?.then(() => this.#ipc.resumePostponed());
        return repair !== null && this.#ipc.postpone(VFS, message, data);
      },
    });
    this.#trouble = null;
    return this.#scrubber.watch(storage);
  }

  #seatOf(journal: ProcessJournal, opened: Storage, former?: Household): HomeSeat {
    const storage = this.#replicas.recorder.watch(opened);
    const { vfs, tty, ds, servers } = storage;
    const home = new Home({
      drvmId: this.#spec.drvmId,
      ipc: this.#ipc,
      nodes: this.#nodes,
      programs: this.#programs,
      journal,
      vfs,
      tty,
      ds,
      emit: this.#o.emit,
      complaints: this.#complaints,
      schedSupervisor: this.#schedSupervisor,
      services: () => this.#rs.rows(),
      repairing: (read) => this.#scrubber.retrying(read),
      settled: () => this.#replicas.settled(),
      copies: () => {
        const { followers, lags } = this.#replicas;
        return followers && { ...followers, lags };
      },
      former,
    });
    const pm = new Pm(this.#portOf(PM), home.table, home);
    this.#bindServer(pm);
    for (const server of [...servers, this.#rs]) this.#bindServer(server);
    return { home, pm, storage, journal };
  }

  // ---- home comes and goes

  #takeSeat(seat: HomeSeat, incarnations: ReadonlyMap<number, string | null>): void {
    this.#seat = seat;
    this.#versions.opened(seat.storage.files);
    this.#replicas.serve();
    this.#replicas.hasHome();
    this.#homeIncarnation = this.#o.incarnation;
    seat.storage.vfs.setLimit(this.#spec.limits.diskGiB * GIB);
    for (const report of this.#reports.takeAll()) seat.home.ended(report);
    for (const { index } of this.#nodes.all()) {
      const now = index === this.#spec.index ? this.#o.incarnation : (this.#incarnations.get(index) ?? null);
      if (now === null || now !== incarnations.get(index)) {
        seat.home.nodeLost(index);
        seat.storage.vfs.nodeLost(index);
      }
    }
    this.#tellNodes();
    this.#announce();
    const name = this.#nodes.nameOf(this.#spec.index);
    const event = this.#event('home.moved', null, this.#spec.index, `the home of the DRVM is ${name} now`);
    this.#o.emit(this.#isHomeMissed ? { ...event, takeoverEpoch: this.#moves.place.epoch } : event);
  }

  #leaveSeat(): void {
    const seat = this.#seat;
    this.#seat = null;
    this.#replicas.left();
    this.#trouble = null;
    this.#ipc.dropServers(this.#homeIndex);
    seat?.home.leave(homeIsElsewhere(this.#moves.place, this.#nodes.nameOf(this.#homeIndex)));
    if (seat) abandonSeat(seat);
    this.#homeChanged();
  }

  #homeChanged(): void {
    this.#isHomeMissed = false;
    this.#homeIncarnation = this.#incarnations.get(this.#homeIndex) ?? null;
    this.#replicas.hasHome();
    this.#announce();
    if (this.#homeIncarnation !== null) return;
    // It does not hear this container, so it has given its processes up.
    this.#givenUp(`node lost: the home node ${this.#nodes.nameOf(this.#homeIndex)} does not answer`);
  }

  /** The same container is home in a new life: it knows nothing of processes. */
  #homeResumed(): void {
    this.#homeChanged();
    this.#givenUp(HOME_RESTARTED);
  }

  #giveHeldEnds(): void {
    const held = this.#heldEnds;
    this.#heldEnds = [];
    for (const report of held) this.#report(report);
  }

  #restart(reason: string): void {
    if (this.#o.restart !== undefined) this.#o.restart(reason);
    else
      setImmediate(() => {
        throw new Error(reason);
      });
  }

  /**
   * A newer spec; an older one changes nothing.
   * @throws DrvsError InvalidInput when it is another's; StateConflict when it allows less than is in use, or leaves a
   * node out that is in use. Then nothing was changed.
   */
  async update(spec: ContainerSpec): Promise<void> {
    if (spec.drvmId !== this.#spec.drvmId || spec.index !== this.#spec.index) {
      throw new DrvsError('InvalidInput', `the spec is of container ${spec.index} of DRVM ${spec.drvmId}`);
    }
    if (spec.generation < this.#spec.generation) return;
    const told = placeIn(spec);
    checkUse({
      spec,
      before: this.#spec,
      home: told.epoch > this.#moves.place.epoch ? told.index : this.#homeIndex,
      nameOf: (index) => this.#nodes.nameOf(index),
      memoryBytes: this.#kernel.memoryBytes,
      fileBytes: this.#seat?.storage.vfs.usage().usedBytes ?? 0,
      processesOn: (index) => this.#seat?.home.processesOn(index) ?? 0,
      isGoingTo: (index) => this.#moves.isGoingTo(index),
    });
    const isShrinking = spec.limits.memoryMiB < this.#spec.limits.memoryMiB;
    this.#spec = spec;
    this.#kernel.memoryLimitBytes = guestMemoryBytes(spec);
    this.#kernel.scheduler.cpuMilli = spec.limits.cpuMilli;
    this.#o.transport.setSendLimit(spec.limits.networkMbps * BYTES_PER_SECOND_OF_MBPS);
    this.#seat?.storage.vfs.setLimit(spec.limits.diskGiB * GIB);
    this.#nodes.setPeers(spec.peers);
    this.#o.transport.setPeers(spec.peers);
    this.#moves.learn(placeIn(spec));
    this.#versions.check();
    this.#setGiven();
    if (isShrinking) giveMemoryBack();
  }

  /** What the DRVM has of this node besides amounts. */
  #setGiven(): void {
    this.#devices.setDevices(this.#nodes.nameOf(this.#spec.index), this.#spec.devices ?? []);
    this.#inet.setGrants(this.#spec.network);
    this.#diskGate.setRate(this.#spec.tuning?.diskMiBps ?? 0);
    this.#tellNodes();
  }

  /** Processes may ask for the nodes by name. */
  #tellNodes(): void {
    this.#seat?.storage.vfs.setNodes(this.#spec.peers.map(({ index, nodeName }) => [index, nodeName]));
  }

  /** To home, whenever it has changed or is heard again. */
  #announce(): void {
    this.#devices.announce();
    this.#inet.announce();
    this.#forks.homeChanged();
  }

  status(): ContainerStatus {
    const { transport, incarnation } = this.#o;
    const links = this.#spec.peers
      .filter(({ index }) => index !== this.#spec.index)
      .map(({ index }) => ({ index, state: transport.isUp(index) ? ('up' as const) : ('down' as const) }));
    const problems = links
      .filter(({ state }) => state === 'down')
      .map(({ index }) => `no link to ${this.#nodes.nameOf(index)}`);
    for (const trouble of [this.#moves.trouble, this.#coldStart.trouble, ...this.#inet.troubles])
      if (trouble !== null) problems.push(trouble);
    const isReady = this.#state === 'running' && problems.length === 0;
    const hasFiles = this.#seat !== null || this.#replicas.storage !== null;
    for (const trouble of [this.#trouble, this.#scrubber.trouble])
      if (hasFiles && trouble !== null) problems.push(trouble);
    const { user, system } = process.cpuUsage();
    return {
      drvmId: this.#spec.drvmId,
      index: this.#spec.index,
      state: this.#state === 'running' && problems.length > 0 ? 'degraded' : this.#state,
      detail: problems.join('; '),
      isReady,
      storage: { version: this.#versions.committed, isLost: this.#coldStart.isLost },
      incarnation,
      osPid: process.pid,
      processes: this.#kernel.size,
      guestMemoryBytes: this.#kernel.memoryBytes,
      residentBytes: process.memoryUsage.rss(),
      cpuMs: Math.round((user + system) / 1000),
      links,
      network: { ...transport.sent, receivedBytes: transport.receivedBytes },
      refused: {
        ...transport.refused,
        frames: this.#ipc.counters.framesDropped + this.#replicas.damagedFrames,
      },
      disk: { ...this.#disk },
      diskHeldMs: this.#diskGate.heldMs,
      ipc: this.#ipc.usage,
      home: this.#moves.place,
      followers: this.#replicas.followers ?? undefined,
    };
  }

  /** Ends the guests (SIGTERM, after `graceMs` SIGKILL), makes all files durable, closes the links. */
  stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stop(graceMs);
    return this.#stopping;
  }

  async #stop(graceMs: number): Promise<void> {
    this.#state = 'stopping';
    clearInterval(this.#chaser);
    this.#diskGate.setRate(0);
    clearInterval(this.#beating);
    this.#moves.close();
    this.#coldStart.close();
    const lingering = this.#replicas.stopping(graceMs);
    await this.#moves.passGate();
    if (this.#seat !== null) await this.#seat.home.stopAll(graceMs);
    else await this.#endGuests(graceMs);
    await Promise.all([lingering, this.#versions.close()]);
    this.#scrubber.close();
    this.#forks.clear();
    this.#kernel.close();
    this.#devices.close();
    this.#rs.close();
    this.#inet.leave(this.#homeIndex);
    this.#inet.close();
    this.#reports.close();
    await this.#o.transport.close();
    await this.#replicas.close();
    this.#seat?.storage.close();
    this.#seat?.journal.close();
  }

  /** The guests of this node alone: the DRVM goes on without it. */
  async #endGuests(graceMs: number): Promise<void> {
    const reason = `the DRVM was stopped on ${this.#nodes.nameOf(this.#spec.index)}`;
    const deadline = performance.now() + graceMs;
    for (const { endpoint } of this.#kernel.counters()) {
      this.#kernel.signal(endpoint as Endpoint, SIGTERM, reason);
    }
    while (this.#kernel.size > 0 && performance.now() < deadline) await pause(POLL_MS);
    this.#kernel.endAll(endingOfSignal(SIGKILL, reason));
    const until = performance.now() + REPORTS_GRACE_MS;
    while (this.#reports.size > 0 && performance.now() < until) await pause(POLL_MS);
  }

  /**
   * Any of ContainerMethods. Parameters are validated here; what is about the whole DRVM is passed on to home when
   * this is another container.
   */
  async call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    const parsed = parseParameters(method, params);
    if (OWN_METHODS.has(method)) return this.#perform(method, parsed, context);
    const asked = new AskedCall(method, parsed, context);
    for (let attempt = 1; ; attempt++) {
      await this.#moves.passGate();
      this.#coldStart.requireStorage();
      const { epoch } = this.#moves.place;
      try {
        const answer =
          this.#seat !== null
            ? await this.#perform(method, asked.params, asked.context)
            : await this.#passToHome(method, asked.params, asked.context);
        return asked.answer(answer);
      } catch (error) {
        context.signal.throwIfAborted();
        const place = elsewhere(error);
        if (place !== null && place.index !== this.#spec.index) this.#moves.learn(place);
        const hasMoved = this.#moves.place.epoch > epoch;
        const { code } = DrvsError.from(error);
        const isGone = code === 'NodeUnreachable' && asked.isRepeatable;
        // Another home is to come.
        const isAwaited = this.#replicas.isOn && (isGone || error instanceof HomeSilent);
        if (attempt > HOME_TRIES || (place === null && !isAwaited && !(isGone && hasMoved))) throw error;
        if (!hasMoved) await pause(HOME_RETRY_MS);
      }
    }
  }

  async #passToHome(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    const home = this.#o.transport.control(this.#homeIndex);
    if (home === undefined) {
      throw new HomeSilent(this.#nodes.nameOf(this.#homeIndex));
    }
    const { result, body } = await home.call(method, params, {
      body: context.body,
      signal: context.signal,
      timeoutMs: NO_TIMEOUT_MS,
      onChunk: (chunk, bytes) => context.chunk(chunk, bytes),
    });
    return body.length > 0 ? withBody(result, body) : result;
  }

  /** A call of another container for the home of the DRVM. It is never passed on again: its asker hears where home is. */
  async #performForPeer(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    const parsed = parseParameters(method, params);
    await this.#moves.passGate();
    if (this.#seat === null) throw this.#elsewhere();
    return this.#perform(method, parsed, context);
  }

  #elsewhere(): DrvsError {
    return homeIsElsewhere(this.#moves.place, this.#nodes.nameOf(this.#homeIndex));
  }

  #perform(method: ContainerMethod, params: unknown, context: RpcContext): unknown {
    const p = <M extends ContainerMethod>(_method: M) =>
      params as z.output<(typeof ContainerMethods)[M]['params']>;
    switch (method) {
      case 'container.status':
        return this.status();
      case 'container.update':
        return this.update(p(method)).then(() => ({}));
      case 'container.stop':
        return this.stop(p(method).graceMs).then(() => ({}));
    }
    const { home } = this.#seat!;
    const work = async () => {
      const answer = await this.#scrubber.retrying(() =>
        performAtHome(this.#seat!, this.#moves, method, params, context),
      );
      await this.#versions.fence();
      await this.#replicas.settled();
      return answer;
    };
    return WAITING_METHODS.has(method) ? work() : home.whileUnderWay(work);
  }

  // ---- peers

  #serve(peer: number, rpc: RpcPeer): void {
    this.#systask.serve(rpc);
    rpc.handle(PM_ENDED, async (params) => {
      await this.#atHome((home) => this.#enterEnd(home, EndedReport.parse(params)));
      return {};
    });
    rpc.handle(PM_SLOTS, (params) =>
      this.#atHome((home) => home.origins.register(peer, SlotRequest.parse(params))),
    );
    for (const method of Object.keys(ContainerMethods) as ContainerMethod[]) {
      if (OWN_METHODS.has(method)) continue;
      rpc.handle(method, (params, context) => this.#performForPeer(method, params, context));
    }
    this.#replicas.serveMethods(peer, rpc);
    this.#moves.serve(peer, rpc);
    this.#caching.serve(rpc);
    for (const part of [this.#versions, this.#scrubber, this.#coldStart]) part.serve(rpc);
  }

  /** Answers when what `work` has done survives the loss of this container. @throws DrvsError when home is elsewhere */
  async #atHome<T>(work: (home: Home) => T): Promise<T> {
    await this.#moves.passGate();
    if (this.#seat === null) throw this.#elsewhere();
    const answer = work(this.#seat.home);
    await this.#replicas.settled();
    return answer;
  }

  async #askForSlots(request: SlotRequest): Promise<SlotAnswer> {
    const rpc = this.#o.transport.control(this.#homeIndex);
    // This container may have become home since the forks.
    if (rpc === undefined) return this.#atHome((home) => home.origins.register(this.#spec.index, request));
    return SlotAnswer.parse((await rpc.call(PM_SLOTS, request)).result);
  }

  #peerUp(peer: number, incarnation: string, version: number): void {
    this.#incarnations.set(peer, incarnation);
    this.#ipc.peerUp(peer, version);
    this.#inet.reached(peer);
    if (peer === this.#homeIndex) this.#announce();
    if (this.#seat !== null) {
      this.#seat.home.nodeBack(peer);
      this.#o.emit(this.#event('peer.back', null, peer, `${this.#nodes.nameOf(peer)} is heard`));
    }
    if (peer !== this.#homeIndex) return;
    const isSame = this.#homeIncarnation === null || this.#homeIncarnation === incarnation;
    if (this.#replicas.isOn) {
      // In a new life it says whether it is still home. In the same one, it has given the processes here up.
      if (!isSame) return;
      if (this.#isHomeMissed) this.#givenUp('node lost: the home node did not hear this one for a while');
      this.#replicas.hasHome();
    } else if (!isSame) this.#givenUp(HOME_RESTARTED);
    this.#isHomeMissed = false;
    this.#homeIncarnation = incarnation;
  }

  #peerLost(peer: number, reason: string): void {
    this.#incarnations.delete(peer);
    this.#ipc.peerLost(peer);
    this.#inet.lost(peer);
    if (this.#state === 'stopping') return;
    this.#moves.peerLost(peer);
    this.#replicas.peerLost(peer);
    // Taken out of the DRVM, it or this one: it had nothing that could be lost, and there is nothing to tell.
    if (!this.#nodes.has(peer) || reason.endsWith(LEFT_DRVM)) {
      this.#seat?.home.nodeLost(peer);
      this.#seat?.storage.vfs.nodeLeft(peer);
      return;
    }
    const text = `${this.#nodes.nameOf(peer)} is lost: ${reason}`;
    if (this.#seat !== null) {
      this.#o.emit(this.#event('peer.lost', null, peer, text));
      this.#seat.home.nodeLost(peer);
      this.#seat.storage.vfs.nodeLost(peer);
    } else if (peer === this.#homeIndex) {
      // Home has given up the processes here when the session ended, so they must not go on.
      this.#o.emit(this.#event('peer.lost', null, peer, text));
      this.#isHomeMissed = true;
      if (this.#replicas.awaitsHome()) return;
      this.#givenUp(`node lost: the home node ${this.#nodes.nameOf(peer)} does not answer`);
    }
  }

  #givenUp(reason: string): void {
    this.#kernel.endAll(endingOfSignal(SIGKILL, reason));
    this.#inet.clear();
    this.#forks.clear();
    this.#reports.clear();
  }

  #ended({ endpoint, pid }: ProcessIdentity, ending: Ending, cpuMs: number): void {
    const report = { endpoint, pid, ending: { ...ending }, cpuMs };
    // What home knows is packed already: it is told when it goes on, here or elsewhere.
    if (this.#seat !== null && this.#moves.isFrozen) this.#heldEnds.push(report);
    else if (this.#seat !== null) this.#enterEnd(this.#seat.home, report);
    else this.#report(report);
  }

  #report(report: EndedReport): void {
    if (this.#seat !== null) this.#seat.home.ended(report);
    else this.#reports.add(report.endpoint, report.pid, report.ending, report.cpuMs);
  }

  /** An end goes through the tables of all servers, outside of any message: if it meets damage, their next instances get it. */
  #enterEnd(home: Home, report: EndedReport): void {
    try {
      home.ended(report);
    } catch (error) {
      this.#heldEnds.push(report);
      this.#rs.crashed(PM, `the end of process ${report.pid}`, error);
    }
  }

  // ---- servers

  #portOf(self: Endpoint): ServerPort {
    const life = this.#serversLife;
    return {
      reply: (to, message, data) => {
        if (life !== this.#serversLife || !this.#rs.accepts(self, to, message, data)) return;
        this.#replicas.recorder.reply(self, to, message, data);
      },
      notify: (to) => void this.#ipc.notify(self, to),
      post: (to, message, data) => void this.#ipc.post(self, to, message, data),
      putBack: (caller, message, data) => void this.#ipc.putBack(self, caller, message, data),
      isOwn: () => this.#replicas.recorder.spare(),
      now: () => this.#replicas.recorder.now(),
    };
  }

  #bindServer(server: Server): void {
    this.#rs.run(this.#o.dress?.(server, this.#portOf(server.endpoint)) ?? server);
  }

  /** All servers of this home begin anew. Nothing that was stored is lost by it, and no process of which the tables are sound. */
  async #renewServers(): Promise<void> {
    const handBack = () => {
      const { storage, pm } = this.#seat!;
      for (const server of [storage.vfs, storage.ds, pm]) {
        try {
          server.putBackWaiting();
        } catch (error) {
          // What it had to say of them is damaged: the kernels of the callers know, too.
          console.error('a server that has failed cannot give its requests back:', error);
        }
      }
    };
    await this.#moves.renew(handBack, (isQuiet) => {
      const former = this.#seat!;
      this.#rs.recall();
      const { state } = salvage(former);
      // What its former instances have yet to say is of no interest any more.
      this.#serversLife++;
      former.home.leave(this.#elsewhere());
      former.storage.close();
      former.journal.close();
      this.#seat = this.#openSeat(this.#record.homeFolder, state);
      const { home, storage } = this.#seat;
      this.#versions.opened(storage.files);
      storage.vfs.setLimit(this.#spec.limits.diskGiB * GIB);
      home.endStrays();
      if (!isQuiet) void home.recover(state);
      this.#tellNodes();
      this.#announce();
    });
  }

  #event(kind: ContainerEvent['kind'], pid: number | null, index: number, text: string): ContainerEvent {
    const node = this.#nodes.nameOf(index);
    return { kind, drvmId: this.#spec.drvmId, pid, node, text, at: new Date().toISOString() };
  }
}

function placeIn({ home, homeEpoch = 0 }: ContainerSpec): HomePlace {
  return { index: home, epoch: homeEpoch };
}

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
