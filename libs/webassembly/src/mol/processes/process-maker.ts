import { DrvsError, msg, type StartProcess } from '@drvs/contracts';
import { EAGAIN, EBUSY, EIO, ENOEXEC, ENOMEM, type IpcKernel, OK } from '@drvs/drvmm-core';
import { endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import { ROOT } from '../../abi/credentials.js';
import { CHILD_CAUGHT, CHILD_DEFAULT } from '../../abi/pm-calls.js';
import { DEFAULT_TERMS, RESERVE_BYTES, softLimitOf } from '../../abi/process-terms.js';
import type { TtyControl } from '../../storage/tty/main.js';
import type { Terminal } from '../../storage/tty/terminal.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import { argumentsFor, type ProgramFile } from '../../storage/vfs/program-file.js';
import { FIRST_TERMINAL_LINE } from '../../storage/vfs/terminal-files.js';
import type { LimitWarnings } from '../container/limit-warnings.js';
import type { Nodes } from '../nodes/nodes.js';
import type { SystaskPort } from '../nodes/systask.js';
import type { Protection } from '../process-replication/protection.js';
import type { ProcessOrigins, ProgramRequest, SpawnRequest } from '../servers/pm/state.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import type { SlotRequest, SlotResponse } from '../slots/protocol.js';
import { register } from '../slots/registrar.js';
import type { Launcher } from './launcher.js';
import type { ProcessJournal } from './process-journal.js';
import type { SignalDelivery } from './signal-delivery.js';

/** argv and environment together, as Linux's ARG_MAX is by default. */
const MAX_ARGUMENT_BYTES = 2 * 1024 * 1024;
/** Of a command line in PM's table, which has thousands of ended processes, too. */
const MAX_COMMAND_LENGTH = 1024;

const NEVER_STARTED = endingOfSignal(SIGKILL, 'it could not be started');

/** A program that has no use for a directory finds only its three streams open, as on any other host of WASI. */
const defaultDirectories = (areUsed: boolean) => (areUsed ? [{ path: '/', as: '/' }] : []);

export interface ProcessMakerOptions {
  readonly ipc: IpcKernel;
  readonly nodes: Nodes;
  readonly launcher: Launcher;
  readonly table: ProcessTable;
  readonly journal: ProcessJournal;
  readonly vfs: VfsControl;
  /** Reads again once damage that the read has met is repaired. */
  repairing<T>(read: () => T): Promise<T>;
  readonly tty: TtyControl;
  readonly limitWarnings: LimitWarnings;
  readonly signals: SignalDelivery;
  readonly protection: Protection;
  /** Migrates a process that is starting. @throws DrvsError when it stays where it is */
  move(entry: ProcessEntry, to: number): Promise<unknown>;
  /** Does `work` with the system task of the node that has the process, which stays there meanwhile. */
  atRest<T>(entry: ProcessEntry, work: (systask: SystaskPort) => Promise<T>): Promise<T>;
}

/** What makes a process what it is from its first moment on. */
interface Birth {
  readonly program: ProgramFile;
  readonly args: readonly string[];
  readonly env: readonly string[];
  readonly index: number;
  readonly parent: ProcessEntry | null;
}

/** The four ways to a process of its own: a user's start, and the spawn, fork and exec of programs. */
export class ProcessMaker implements ProcessOrigins {
  readonly #o: ProcessMakerOptions;
  isClosed = false;
  /** How processes were started that are to begin again when their nodes are lost. By pid. */
  readonly births = new Map<number, StartProcess>();

  constructor(options: ProcessMakerOptions) {
    this.#o = options;
  }

  /** With `terminal`, the process founds its session. */
  async start(params: StartProcess, terminal: Terminal | null = null): Promise<ProcessEntry> {
    const { nodes, launcher, vfs, tty } = this.#o;
    if (params.replicate) this.#o.protection.requireAvailable();
    const chosen = params.node === null ? null : nodes.named(params.node);
    const args = [params.name ?? params.program, ...params.args];
    const env = Object.entries(params.env).map(([key, value]) => `${key}=${value}`);
    checkArguments(args, env);
    const program = vfs.program(params.program);
    const given = argumentsFor(program, args);
    const { bytes, usesDirectories } = await launcher.prepare(program);
    const seen = await launcher.survey(chosen, params.avoid);
    const isShort = seen.some(
      ({ counters }) => counters.memoryLimitBytes - counters.memoryBytes < RESERVE_BYTES,
    );
    const terms = isShort && terminal !== null ? { ...DEFAULT_TERMS, hasReserve: true } : DEFAULT_TERMS;
    const isAvoiding = nodes
      .all()
      .some((node) => nodes.isOpen(node.index) && params.avoid.includes(node.name));
    // From the choice to the row without a pause: starts at the same time see each other's.
    const index = launcher.place(seen, bytes, params.program, null, terms);
    const entry = await this.#begin({ program, args: given, env, index, parent: null }, (entry) => {
      const { endpoint, pid } = entry;
      entry.terms = params.replicate ? { ...terms, isReplicated: true } : terms;
      entry.isPlaced = chosen !== null || isAvoiding;
      tty.open(pid);
      const { stdinPath, directories = defaultDirectories(usesDirectories) } = params;
      const ttyId = terminal === null ? pid : FIRST_TERMINAL_LINE + terminal.id;
      vfs.attach(endpoint, {
        stdinPath,
        directories,
        ttyId,
        client: params.attach,
        isReplicated: params.replicate,
      });
      terminal?.take(pid);
    });
    if (params.restart && entry.ending === null) {
      this.births.set(entry.pid, params);
      // A console does not outlive its primary.
      if (terminal === null) this.#o.journal.restartable(entry.pid, params);
    }
    return entry;
  }

  /**
   * After a crash of the primary: rows for the processes that are to begin again, with their pids and logs. Their endpoints
   * are new, so that a copy on a node that was cut off can do nothing.
   */
  reenterFromJournal(): ProcessEntry[] {
    const { journal, table, tty, ipc } = this.#o;
    return journal.takeRestarts(Date.now()).map(({ process: { pid, command, startedAt }, params }) => {
      const slot = { pid, endpoint: table.slots.take().endpoint };
      const entry = table.addIn(slot, { command, startedAt, programHash: '', index: ipc.index }, null);
      journal.started(entry, table.slots.mark);
      tty.reopen(pid);
      // Its client's stream ended with the primary.
      this.births.set(pid, { ...params, attach: undefined });
      return entry;
    });
  }

  /**
   * A process that is lost with its node begins again on another: with its pid, its endpoint and its log, and nothing of what it
   * had done. @throws DrvsError when no node takes it
   */
  async beginAgain(entry: ProcessEntry): Promise<void> {
    const { launcher, vfs } = this.#o;
    const params = this.births.get(entry.pid)!;
    if (params.replicate) entry.terms = { ...entry.terms, isReplicated: true };
    const { pid, endpoint, terms } = entry;
    entry.state = 'starting';
    entry.credentials = ROOT;
    vfs.detach(endpoint);
    const program = await this.#o.repairing(() => vfs.program(params.program));
    const args = argumentsFor(program, [params.name ?? params.program, ...params.args]);
    const env = Object.entries(params.env).map(([key, value]) => `${key}=${value}`);
    const { bytes, usesDirectories } = await launcher.prepare(program);
    entry.index = launcher.place(await launcher.survey(null, params.avoid), bytes, params.program);
    entry.programHash = program.hash;
    const terminal = this.#o.tty.terminals.ofSession(pid);
    const ttyId = terminal === undefined ? pid : FIRST_TERMINAL_LINE + terminal.id;
    const { stdinPath, directories = defaultDirectories(usesDirectories) } = params;
    vfs.attach(endpoint, { stdinPath, directories, ttyId, client: params.attach });
    await this.#launch(entry, () =>
      launcher.launch(entry, { endpoint, pid, args, env, programHash: program.hash, terms }, program),
    );
    this.#begun(entry);
  }

  spawn(parent: ProcessEntry, request: SpawnRequest): Promise<number> {
    return this.#makeChild(parent, async () => {
      const { launcher, vfs, signals } = this.#o;
      const { directory, path, env } = request;
      const program = await this.#o.repairing(() => vfs.programFor(parent.endpoint, directory, path));
      if (typeof program === 'number') return program;
      const args = argumentsFor(program, request.args);
      const { bytes } = await launcher.prepare(program);
      if (bytes > softLimitOf(parent.terms, 'memory')) return ENOMEM;
      if (!this.#mayBegin(parent, request.index)) return EBUSY;
      let seen = await launcher.surveyAll(bytes);
      for (;;) {
        let asked: number | null = null;
        try {
          return await signals.afterGroupSignals(parent, () => {
            const index = request.index ?? launcher.place(seen, bytes, args[0] ?? 'a program', parent);
            return this.#begin({ program, args, env, index, parent }, (entry) => {
              this.#equipChild(entry, parent, request);
              asked = index;
            });
          });
        } catch (error) {
          if (!isShortage(error) || asked === null || request.index !== null) throw error;
          // Counters are a moment old, and say nothing of users' quotas: where one node refuses, another may not.
          seen = launcher.eligible(seen, parent).filter(({ node }) => node.index !== asked);
          if (seen.length === 0) throw error;
        }
      }
    });
  }

  #equipChild(entry: ProcessEntry, parent: ProcessEntry, request: SpawnRequest): void {
    const { vfs, tty } = this.#o;
    entry.isPlaced = request.index !== null;
    if (request.foundsGroup) entry.pgid = entry.pid;
    else if (request.isForeground) entry.pgid = tty.terminals.ofSession(entry.sid)?.foreground ?? entry.pgid;
    const status = vfs.inherit(parent.endpoint, entry.endpoint, request.files);
    if (status !== OK) throw new Refusal(status);
    if (request.isForeground) tty.terminals.bringForward(entry.sid, entry.pgid);
  }

  /** @returns the child's pid, or a status; a family that has run out of memory or processes is named to its user. */
  #makeChild(parent: ProcessEntry, make: () => Promise<ProcessEntry | number>): Promise<number> {
    return statusOf(async () => {
      try {
        const child = await this.#o.protection.despiteLosses(parent, make);
        return typeof child === 'number' ? child : child.pid;
      } catch (error) {
        if (isShortage(error))
          this.#o.limitWarnings.about(
            parent.origin,
            parent.command,
            `cannot start more processes: ${error.message}`,
          );
        throw error;
      }
    });
  }

  /** Whoever names a node names one that takes something new, or the one where it is. */
  #mayBegin(parent: ProcessEntry, index: number | null): boolean {
    return index === null || index === parent.index || this.#o.nodes.isOpen(index);
  }

  exec(entry: ProcessEntry, { directory, path, env, args: asked }: ProgramRequest): Promise<number> {
    return statusOf(async () => {
      const { launcher, vfs } = this.#o;
      const { endpoint, pid } = entry;
      const program = await this.#o.repairing(() => vfs.programFor(endpoint, directory, path));
      if (typeof program === 'number') return program;
      const args = argumentsFor(program, asked);
      if ((await launcher.prepare(program)).bytes > softLimitOf(entry.terms, 'memory')) return ENOMEM;
      const identity = { endpoint, pid, args: [...args], env: [...env], programHash: program.hash };
      const { protection, atRest } = this.#o;
      await protection.despiteLosses(entry, () =>
        atRest(entry, (systask) =>
          protection.replaceProgram(entry, () =>
            launcher.withProgram(systask, program, () => systask('systask.exec', identity)),
          ),
        ),
      );
      vfs.closeAtExec(endpoint);
      entry.command = commandOf(args);
      entry.programHash = program.hash;
      if (entry.onChild === CHILD_CAUGHT) entry.onChild = CHILD_DEFAULT;
      return OK;
    });
  }

  fork(parent: ProcessEntry, to: number | null): Promise<number> {
    const { atRest, signals } = this.#o;
    return this.#makeChild(parent, async () => {
      if (!this.#mayBegin(parent, to)) return EBUSY;
      return atRest(parent, (systask) =>
        signals.afterGroupSignals(parent, () => this.#fork(parent, systask, to)),
      );
    });
  }

  /** A child for another node is copied beside its parent, and migrates before its first instruction. */
  async #fork(parent: ProcessEntry, systask: SystaskPort, to: number | null): Promise<ProcessEntry> {
    const { vfs, launcher, move } = this.#o;
    const { command, programHash, index } = parent;
    const isPlaced = to !== null || parent.isPlaced;
    const child = this.#enter({ command, programHash, index, isPlaced, startedAt: Date.now() }, parent);
    const { endpoint, pid } = child;
    const isLeaving = to !== null && to !== index;
    const begin = async () => {
      await systask('systask.fork', { endpoint: parent.endpoint, child: { endpoint, pid }, isLeaving });
      if (isLeaving) await move(child, to);
    };
    await this.#bringUp(child, async () => {
      vfs.fork(parent.endpoint, endpoint);
      await this.#launch(child, () => launcher.placed(child, begin));
    });
    return child;
  }

  /** Enters the children that node `index` has forked in its own slots, and donates more. */
  register(index: number, request: SlotRequest): SlotResponse {
    const { table, nodes, journal, vfs, ipc, signals } = this.#o;
    const onBorn = (child: ProcessEntry, parent: ProcessEntry) => {
      journal.started(child, table.slots.mark);
      // The parent's descriptors were lost with a failed VFS, and it is being ended; or there is no room for them twice.
      if (!vfs.mayFork(parent.endpoint)) return this.undo(child);
      vfs.fork(parent.endpoint, child.endpoint);
      ipc.setLocation(child.endpoint, index, 1);
      this.#begun(child);
      signals.inherit(child, parent);
    };
    const wantsSlots = request.wantsSlots && nodes.isUp(index) && !this.isClosed;
    return register({ table, nodes: nodes.count, now: Date.now(), onBorn }, index, {
      ...request,
      wantsSlots,
    });
  }

  /** A new row, what `equip` gives it, and the process itself. */
  async #begin(birth: Birth, equip: (entry: ProcessEntry) => void): Promise<ProcessEntry> {
    const { program, args, env, index, parent } = birth;
    const { hash: programHash } = program;
    const row = { command: commandOf(args), programHash, startedAt: Date.now(), index };
    const entry = this.#enter(row, parent);
    await this.#bringUp(entry, async () => {
      equip(entry);
      const { endpoint, pid, terms } = entry;
      const identity = { endpoint, pid, args, env, programHash, terms };
      await this.#launch(entry, () => this.#o.launcher.launch(entry, identity, program));
    });
    return entry;
  }

  #enter(row: Parameters<ProcessTable['add']>[0], parent: ProcessEntry | null): ProcessEntry {
    if (this.isClosed) throw new DrvsError('StateConflict', 'the DRVM is stopping and accepts no programs');
    if (parent?.ending) throw new DrvsError('StateConflict', msg`process ${parent.pid} has ended`);
    const entry = this.#o.table.add(row, parent);
    if (entry === null) throw new DrvsError('InsufficientResources', this.#o.table.limitReached(parent)!);
    return entry;
  }

  /** All of a process, or nothing. */
  async #bringUp(entry: ProcessEntry, work: () => Promise<void>): Promise<void> {
    const { table, journal } = this.#o;
    journal.started(entry, table.slots.mark);
    try {
      await work();
    } catch (error) {
      this.undo(entry);
      throw error;
    }
    this.#begun(entry);
  }

  /** For a process that has its terms and its descriptors. A replicated one makes no call before it has its backup. */
  #launch(entry: ProcessEntry, launch: () => Promise<void>): Promise<void> {
    return entry.terms.isReplicated ? this.#launchReplicated(entry, launch) : launch();
  }

  async #launchReplicated(entry: ProcessEntry, launch: () => Promise<void>): Promise<void> {
    const { vfs, protection, launcher } = this.#o;
    vfs.setReplicated(entry.endpoint);
    const launched = protection.enter(entry).then(launch);
    try {
      await protection.unlessLost(entry, launched);
      await protection.protect(entry);
    } catch (error) {
      // A silent node may yet carry the launch out. One that fails is abandoned anyway.
      launched.then(() => launcher.abandon(entry)).catch(() => undefined);
      throw error;
    }
  }

  #begun(entry: ProcessEntry): void {
    if (entry.state === 'starting') entry.state = 'alive';
    this.#o.protection.refresh(entry);
    this.#o.signals.release(entry);
  }

  /** Of a process that has not begun: as if nobody had asked for it. */
  undo(entry: ProcessEntry): void {
    const { table, journal, vfs, tty } = this.#o;
    const { pid, endpoint } = entry;
    this.#o.protection.forget(entry);
    vfs.detach(endpoint);
    if (vfs.attachments.has(pid)) vfs.fromClient(pid, { kind: 'remove' });
    tty.remove(pid);
    this.#o.signals.release(entry);
    if (entry.ending !== null) return;
    journal.ended(pid, NEVER_STARTED, Date.now());
    table.remove(entry);
  }
}

const isShortage = (error: unknown): error is DrvsError =>
  error instanceof DrvsError && error.code === 'InsufficientResources';

/** The status of a guest's call, thrown where there is no other way out. */
class Refusal extends Error {
  constructor(readonly status: number) {
    super(`refused with status ${status}`);
  }
}

/** The result of a guest's call: why it failed, it hears as a status. */
async function statusOf(work: () => Promise<number>): Promise<number> {
  try {
    return await work();
  } catch (error) {
    return error instanceof Refusal ? error.status : statusOfError(DrvsError.from(error));
  }
}

function statusOfError({ code }: DrvsError): number {
  switch (code) {
    case 'NotWebAssembly':
    case 'UnsupportedModule':
      return ENOEXEC;
    case 'ProgramTooLarge':
    case 'PayloadTooLarge':
      return ENOMEM;
    case 'InsufficientResources':
    case 'StateConflict':
      return EAGAIN;
    default:
      return EIO;
  }
}

/** A copy of its beginning: a slice would keep the whole line alive. */
function commandOf(args: readonly string[]): string {
  const line = args.join(' ');
  return line.length <= MAX_COMMAND_LENGTH ? line : Buffer.from(line.slice(0, MAX_COMMAND_LENGTH)).toString();
}

function checkArguments(args: readonly string[], env: readonly string[]): void {
  let bytes = 0;
  for (const text of [...args, ...env]) {
    if (text.includes('\0'))
      throw new DrvsError('InvalidInput', 'an argument or variable contains a NUL byte');
    bytes += Buffer.byteLength(text) + 1;
  }
  if (bytes > MAX_ARGUMENT_BYTES) {
    throw new DrvsError(
      'InvalidInput',
      msg`arguments and environment have ${bytes} bytes; the limit is ${MAX_ARGUMENT_BYTES}`,
    );
  }
}
