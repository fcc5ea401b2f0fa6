import { mkdirSync } from 'node:fs';
import { type Endpoint, PM, VFS } from '@drvs/drvmm-core';
import type { Server, ServerPort } from '../../abi/server.js';
import { openStorage, type Storage, type StorageHandover } from '../../storage/storage.js';
import type { PreviousIncarnation } from '../primary/exit-reasons.js';
import { Primary } from '../primary/primary.js';
import type { PrimaryState, PrimaryTables } from '../primary/primary-state.js';
import type { PrimarySeat } from '../primary/seat.js';
import { realSleep } from '../process-replication/protocol.js';
import { ProcessJournal } from '../processes/process-journal.js';
import { Pm } from '../servers/pm/pm.js';
import { recoverState } from '../servers/rs/state-recovery.js';
import { installAccounts } from '../userland/accounts.js';
import { installSystemPrograms } from '../userland/system-programs.js';
import type { ContainerParts } from './parts.js';

/** Opens PM, VFS, TTY and DS, binds them to their endpoints behind RS, and restarts them. */
export class Servers {
  /** How often the servers have begun here. */
  #life = 0;
  /** Why files cannot be stored at present, if they cannot. */
  trouble: string | null = null;

  constructor(private readonly parts: ContainerParts) {}

  /** Opens what a primary keeps and binds its servers. With `former`, it continues where another primary stopped. */
  open(folder: string, former?: PrimaryState, previousIncarnation?: PreviousIncarnation): PrimarySeat {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const journal = new ProcessJournal(folder);
    this.parts.replicas.calls.restore(former?.calls ?? []);
    const storage = this.openStorage(folder, (endpoint) => this.portOf(endpoint), former);
    if (former === undefined) {
      const known = new Set(journal.former.map(({ pid }) => pid));
      // A replica has the output of processes that its journal does not know.
      for (const pid of storage.tty.pids())
        if (pid > journal.lastPid && !known.has(pid)) journal.lastPid = Math.max(journal.lastPid, pid);
      installSystemPrograms(storage.vfs);
      installAccounts(storage.vfs);
    }
    return this.bindAll(journal, storage, former, previousIncarnation);
  }

  /** The servers with stored state, for the primary or a replica. */
  openStorage(
    dataFolder: string,
    port: (endpoint: Endpoint) => ServerPort,
    handover?: StorageHandover,
  ): Storage {
    const storage = openStorage({
      dataFolder,
      diskBytes: this.parts.diskBytes,
      port,
      handover,
      lessor: this.parts.caching,
      // With replicas, what was written to a pipe must outlive the writer's node.
      placeOf: this.parts.replicas.isOn ? undefined : (endpoint) => this.parts.ipc.locate(endpoint),
      onDevice: (isThere, path) => {
        if (this.parts.seat === null) return;
        const kind = isThere ? 'device.plugged' : 'device.unplugged';
        this.parts.options.emit(
          this.parts.event(kind, null, this.parts.spec.index, `${path} is ${isThere ? 'there' : 'gone'}`),
        );
      },
      onLimited: (endpoint, text) => {
        const entry = this.parts.seat?.primary.table.byEndpoint(endpoint);
        if (entry !== undefined) this.parts.limitWarnings.about(entry.pid, entry.command, text);
      },
      counters: this.parts.disk,
      onTrouble: (trouble) => {
        this.trouble = trouble;
      },
      awaitsRepair: (message, data) => {
        const repair = this.parts.seat === null ? null : this.parts.scrubber.takeRepair();
        void repair?.then(() => this.parts.ipc.primaryChange.resumePostponed());
        return repair !== null && this.parts.ipc.postpone(VFS, message, data);
      },
      awaitsExtents: (message, data) => this.parts.overflow.postpone(message, data),
      onMoved: (...moved) => this.parts.seat?.storage.vfs.setPosition(...moved),
    });
    this.trouble = null;
    return this.parts.scrubber.watch(storage);
  }

  bindAll(
    journal: ProcessJournal,
    opened: Storage,
    former?: PrimaryTables,
    previousIncarnation?: PreviousIncarnation,
  ): PrimarySeat {
    const storage = this.parts.replicas.recorder.watch(opened);
    const { vfs, tty, ds, servers } = storage;
    const { replicas, replication } = this.parts;
    replicas.calls.droppedAll();
    this.parts.overflow.attach(storage);
    const primary = new Primary({
      drvmId: this.parts.spec.drvmId,
      ipc: this.parts.ipc,
      nodes: this.parts.nodes,
      programs: this.parts.programs,
      journal,
      vfs,
      tty,
      ds,
      emit: this.parts.options.emit,
      limitWarnings: this.parts.limitWarnings,
      schedSupervisor: this.parts.schedSupervisor,
      replication: {
        call: replication.call,
        calls: replicas.calls,
        sleep: realSleep,
        isAvailable: replicas.isOn,
        hasReplica: () => Boolean(replicas.followers?.indexes.length),
      },
      services: () => this.parts.rs.rows(),
      repairing: (read) => this.parts.overflow.retrying(() => this.parts.scrubber.retrying(read)),
      settled: () => this.parts.replicas.shipper.settled(),
      copies: () => {
        const { followers, lags } = this.parts.replicas;
        return followers ? { ...followers, lags } : null;
      },
      former,
      previousIncarnation,
    });
    const pm = new Pm(this.portOf(PM), primary.table, primary);
    this.#bind(pm);
    for (const server of [...servers, this.parts.rs]) this.#bind(server);
    return { primary, pm, storage, journal };
  }

  portOf(self: Endpoint): ServerPort {
    const life = this.#life;
    return {
      reply: (to, message, data) => {
        if (life !== this.#life || !this.parts.rs.accepts(self, to, message, data)) return;
        this.parts.replicas.recorder.reply(self, to, message, data);
      },
      notify: (to) => void this.parts.ipc.notify(self, to),
      post: (to, message, data) => void this.parts.ipc.post(self, to, message, data),
      putBack: (caller, message, data) => {
        this.parts.replicas.calls.dropped(caller);
        this.parts.ipc.primaryChange.putBack(self, caller, message, data);
      },
      isOwn: () => this.parts.replicas.recorder.spare(),
      now: () => this.parts.replicas.recorder.now(),
    };
  }

  #bind(server: Server): void {
    this.parts.rs.run(this.parts.options.dress?.(server, this.portOf(server.endpoint)) ?? server);
  }

  /** Replaces the servers, which must be paused, with new ones on the same files. */
  reopen(state?: PrimaryState, previousIncarnation?: PreviousIncarnation): PrimarySeat {
    const former = this.parts.seat!;
    // What its former instances have yet to say is of no interest any more.
    this.#life++;
    former.primary.leave(this.parts.redirect());
    former.storage.close();
    former.journal.close();
    const seat = this.open(this.parts.record.primaryFolder, state, previousIncarnation);
    this.parts.seat = seat;
    this.parts.versions.opened(seat.storage.files);
    seat.storage.vfs.setLimit(this.parts.diskBytes);
    return seat;
  }

  /** Restarts all servers. Nothing that was stored is lost by it, and no process of which the tables are sound. */
  async restart(): Promise<void> {
    const handBack = () => {
      const { storage, pm } = this.parts.seat!;
      for (const server of [storage.vfs, storage.ds, pm]) {
        try {
          server.putBackWaiting();
        } catch (error) {
          // What it had to say of them is damaged: the kernels of the callers know, too.
          console.error('a failed server cannot return its pending requests:', error);
        }
      }
    };
    await this.parts.switchover.source.restartServers(handBack, (isQuiet) => {
      const former = this.parts.seat!;
      this.parts.rs.recall();
      const { state } = recoverState(former);
      const { primary } = this.reopen({ ...state, calls: this.parts.replicas.calls.pack() });
      primary.reconciler.endStrays();
      if (!isQuiet) void primary.recover(state);
      primary.protection.resume();
      this.parts.publishNodes();
      this.parts.announce();
    });
  }
}
