/** Assembles the parts that the primaries of `linux` and `vm` share, for one term, and ends them together. */

import type { ProcessRow } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { DrvmMethods } from '../../driver/methods.js';
import type { ConsoleManager } from '../../processes/consoles.js';
import { type EndReason, failedBy } from '../../processes/ending.js';
import { serveGuestRequest } from '../guest-commands.js';
import { Interactive } from '../interactive/interactive.js';
import { StreamTable } from '../interactive/stream-table.js';
import { TaskPorts } from '../network/task-ports.js';
import { watchSessions } from '../people/account-sessions.js';
import { OutputPacer } from '../people/output-pacer.js';
import { adopt, joinHandlers } from './adoption.js';
import { taskConsoles } from './consoles.js';
import { guestSystem } from './guest-system.js';
import type { TaskKind } from './kind.js';
import { Launcher } from './launcher.js';
import { Links } from './links.js';
import { processMethods } from './methods.js';
import { Nodes } from './nodes.js';
import { OutputRoom } from './output-room.js';
import type { TaskParts } from './parts.js';
import { PrimaryMemory } from './primary-memory.js';
import { Recovery } from './recovery.js';
import type { Task, TaskHandlers } from './task.js';
import { TaskStreams } from './task-streams.js';
import { type Handover, TaskTable } from './task-table.js';
import { DRVM_STOPPED, Tasks } from './tasks.js';
import { Term, type TermOptions } from './term.js';

/** Requests wait this long for the slices to join a new primary. */
const JOIN_WAIT_MS = 5_000;
const FLUSH_AT_STOP_MS = 10_000;

/** All but `home.move`, which replaces the primary. */
export type PrimaryMethods = Omit<DrvmMethods, 'home.move'>;

export class TaskSystem {
  readonly term: Term;
  readonly parts: TaskParts;
  readonly consoles: ConsoleManager;
  readonly interactive: Interactive;
  readonly ports: TaskPorts;
  readonly recovery: Recovery;
  readonly methods: PrimaryMethods;
  readonly #pacer = new OutputPacer();
  readonly #outputRoom: OutputRoom;

  constructor(options: TermOptions, handover: Handover, kind: TaskKind) {
    const { files, stateFolder } = options;
    this.term = new Term(options, kind.isHolding);
    const basics = { ...options, ...this.term, ...kind };
    const recover = (): void => this.recovery.check();
    const table = new TaskTable(stateFolder, (task) => this.#handlersOf(task), handover);
    const links = new Links(kind.places, table);
    const lose = (task: Task, reason: EndReason): void => tasks.lose(task, reason);
    const connections = new StreamTable(table.alive());
    const memory = new PrimaryMemory({ ...basics, table, connections });
    const nodes = new Nodes({ ...basics, table, memory, lose, onAdmitted: recover });
    const tasks = new Tasks({ ...basics, table, links, nodes, onLost: recover });
    const streams = new TaskStreams({ ...basics, table, tasks });
    const launcher = new Launcher({ ...basics, table, nodes, tasks, streams });
    this.parts = { ...basics, table, links, nodes, tasks, streams, launcher, connections, memory };
    this.#outputRoom = new OutputRoom(this.parts);
    this.ports = new TaskPorts(table, kind.addressOf);
    this.interactive = new Interactive(this.parts, this.ports);
    this.consoles = taskConsoles(this.parts);
    this.recovery = new Recovery(this.parts);
    this.methods = {
      ...files.methods,
      ...this.ports.methods,
      ...this.interactive.methods,
      ...processMethods(this.parts, this.#rows),
      ...this.consoles.methods,
      'pool.usage': async () => ({ usedBytes: await files.usedBytes() }),
    };
  }

  /** Takes charge of the tasks and slices. */
  async open(): Promise<void> {
    const { table, peers, nodes, launcher } = this.parts;
    for (const task of table.alive()) {
      if (task.state !== 'running' || task.record.suspended) adopt(this.parts, task);
      else if (task.streams.inputOffset !== null) launcher.feed(task, task.streams.inputOffset);
    }
    const up = peers.all().filter(({ index }) => peers.isUp(index));
    await within(JOIN_WAIT_MS, Promise.all(up.map(({ index }) => nodes.join(index))));
    this.term.open();
    watchSessions(this.parts);
    this.parts.onOpen?.();
    this.recovery.check();
  }

  /** Its running tasks may live on, so they are kept until it joins again or is fenced. */
  nodeLost(index: number): void {
    const { table, places, nodes, tasks } = this.parts;
    const reason = failedBy('node-lost', `${places.nameOf(index)} is not responding`);
    const hasStopped = nodes.isStopping(index);
    nodes.left(index);
    for (const task of table.alive().filter((each) => each.index === index)) {
      const isMoving = task.state === 'migrating' && task.record.target !== undefined;
      if ((task.state === 'running' || isMoving) && !hasStopped) tasks.cutOff(task);
      else tasks.lose(task, reason);
    }
    nodes.routeLater();
  }

  async flush(): Promise<void> {
    await Promise.all([this.parts.table.flush(), this.parts.flush?.()]);
  }

  /** Waits for the work in progress, then closes. @returns null, and stays open, if that takes longer than `timeoutMs` */
  handOver(timeoutMs: number): Promise<Handover | null> {
    return this.term.quiesce(timeoutMs, async () => {
      const handover = this.parts.table.handover();
      this.close();
      await this.parts.flush?.().catch(logFailure('storing the job queue'));
      return handover;
    });
  }

  /** Call `term.beginStop` first. @param isAlone the tasks of other nodes are left to the next primary */
  async stop(graceMs: number, isAlone: boolean): Promise<void> {
    const { table, tasks, peers, nodes, signal, isHolding } = this.parts;
    // A task that waits in the job queue stays there, unless it has not started and a client is attached to it.
    const isStopping = ({ index, record }: Task): boolean =>
      record.queued
        ? !isAlone && record.attached !== undefined && !record.queued.checkpoint
        : !isAlone || index === peers.self || nodes.isStopping(index);
    // In a suspended DRVM, a task that waits to start again waits on.
    const toEnd = () =>
      isHolding() ? [] : table.alive().filter((task) => !task.isPostponed && isStopping(task));
    const alive = toEnd();
    for (const task of alive) tasks.terminate(task);
    await within(graceMs, Promise.allSettled(alive.map(({ pid }) => tasks.wait(pid, signal))));
    for (const task of toEnd()) tasks.abort(task, DRVM_STOPPED);
    await within(FLUSH_AT_STOP_MS, this.flush()).catch(logFailure('storing the task table'));
  }

  close(): void {
    this.term.close();
    for (const { session } of this.parts.table.alive()) session.close();
    for (const { log } of this.parts.table.all()) log.stopRetrying();
  }

  readonly #rows = (): ProcessRow[] => {
    const { table, places, rows } = this.parts;
    const own = table
      .alive()
      .filter(({ record, isPostponed }) => isPostponed || (!record.suspended && !record.queued))
      .map((task) => task.row(places));
    return rows?.(own) ?? own;
  };

  #handlersOf(task: Task): TaskHandlers {
    return {
      exit: (ending) => this.parts.tasks.exited(task, ending),
      violation: (reason) => this.parts.tasks.abort(task, reason),
      printed: (bytes) => {
        this.#outputRoom.charge(task, bytes);
        // An attached client sets the pace itself.
        if (this.parts.people.areSeveral && task.uid !== undefined && task.streams.acknowledged === null)
          this.#pacer.charge(task.uid, task, bytes);
      },
      recordChanged: () => this.parts.table.saveLater(task),
      ...joinHandlers(() => this.parts, task),
      request: (fields, signal) => {
        if (fields[0] === 'login') return this.interactive.logins.serveTerminal(task, signal);
        const own = this.parts.serveCommand?.(task, fields, signal);
        return own ?? serveGuestRequest(guestSystem(this.parts, task, this.#rows), task.pid, fields, signal);
      },
    };
  }
}
