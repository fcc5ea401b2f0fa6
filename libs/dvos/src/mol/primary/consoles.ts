import {
  type ConsoleRow,
  DrvsError,
  type ExitStatus,
  type OpenConsole,
  type RpcContext,
} from '@drvs/contracts';
import { plain } from '../../abi/termios.js';
import type { Terminal, TerminalUsers } from '../../storage/tty/terminal.js';
import type { Terminals } from '../../storage/tty/terminals.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';

const LOGIN_SHELL = ['/bin/sh', '-l'];
/** What it shows, handed over at a time. */
const CHUNK_BYTES = 32 * 1024;
/** For so long after its opening, a console that has ended unseen waits for its first viewer. */
const AWAITS_VIEWER_MS = 30_000;

export interface ConsolesOptions {
  readonly table: ProcessTable;
  readonly terminals: Terminals;
  readonly vfs: VfsControl;
  /** Starts a program whose standard streams are the terminal. */
  start(request: ConsoleProgram, terminal: Terminal): Promise<ProcessEntry>;
  signalGroup(entries: readonly ProcessEntry[], signal: number): void;
  /** Resolves when the terminals, as they are now, would survive the loss of home. */
  settled(): Promise<void>;
  /** Aborted, with what to tell those who wait here, when another container becomes home. */
  readonly leaving: AbortSignal;
}

export interface ConsoleProgram {
  readonly program: string;
  readonly args: string[];
  readonly env: Record<string, string>;
  readonly node: string | null;
  readonly avoid: string[];
  /** It begins again on another node when its own is lost. */
  readonly restart: boolean;
}

/** Consoles as users see them: terminals with a session of processes in each. */
export class Consoles {
  readonly #o: ConsolesOptions;
  /** The latest console of each number: a short command is over before who opened it can attach. */
  readonly #opened = new Map<number, { terminal: Terminal; until: number; isSeen: boolean }>();

  constructor(options: ConsolesOptions) {
    this.#o = options;
    options.terminals.join(usersOf(options));
  }

  list(): ConsoleRow[] {
    return [...this.#o.terminals.all(), ...this.#endedUnseen()]
      .filter(({ session }) => session !== 0)
      .map((terminal) => this.#row(terminal));
  }

  async open({ command, user, env, node, avoid, rows, columns, echo }: OpenConsole): Promise<ConsoleRow> {
    const { terminals, vfs, start } = this.#o;
    const [program, ...args] = command.length === 0 ? LOGIN_SHELL : command;
    const home = homeOf(user, vfs);
    const reserved = this.#endedUnseen().map(({ number }) => number);
    const terminal = terminals.open(command.join(' ') || 'sh', rows, columns, reserved);
    const opened = { terminal, until: Number.POSITIVE_INFINITY, isSeen: false };
    this.#opened.set(terminal.number, opened);
    if (!echo) terminal.line.configure(plain(), false);
    try {
      const environment = {
        HOME: home,
        USER: user,
        PATH: '/bin',
        TERM: 'xterm-256color',
        PWD: home,
        LANG: 'C.UTF-8',
      };
      // A shell that is fed a script must not run the rest of it without the state that its beginning made.
      const restart = command.length === 0 && echo;
      await start(
        { program: program!, args, env: { ...environment, ...env }, node, avoid, restart },
        terminal,
      );
      opened.until = performance.now() + AWAITS_VIEWER_MS;
      return this.#row(terminal);
    } catch (error) {
      this.#opened.delete(terminal.number);
      terminals.close(terminal);
      throw error;
    }
  }

  /** Shows the console until it ends. The caller's window paces the reading: what it is too slow for is lost to it. */
  async attach(
    {
      console,
      offset,
      rows,
      columns,
    }: { console: number; offset: number | null; rows?: number; columns?: number },
    context: RpcContext,
  ): Promise<{ lost: number; exit: ExitStatus | null }> {
    const { terminals, table, leaving } = this.#o;
    const terminal = this.#find(console);
    const opened = this.#opened.get(console);
    if (opened !== undefined) opened.isSeen = true;
    const { session } = terminal;
    let next = offset ?? terminal.screen.lastScreen(rows ?? terminal.rows);
    let lost = 0;
    let wake = () => {};
    const onChange = () => wake();
    const stopListening = terminal.onShown(onChange);
    const signals = [context.signal, leaving];
    for (const signal of signals) signal.addEventListener('abort', onChange);
    terminal.viewers++;
    if (rows !== undefined && columns !== undefined) terminals.resize(terminal, rows, columns);
    // A program that fills the screen paints it anew for who has not seen it.
    if (offset === null) terminal.repaint();
    try {
      for (let isFirst = true; ; isFirst = false) {
        for (const signal of signals) signal.throwIfAborted();
        const { isHungUp } = terminal;
        const fresh = new Promise<void>((resolve) => {
          wake = resolve;
        });
        const { offset: at, bytes } = terminal.screen.read(next, CHUNK_BYTES);
        if (bytes.length > 0 || isFirst) {
          lost += Math.max(0, at - next);
          next = at + bytes.length;
          // The next home must go on at the offset that the viewer has reached.
          await this.#o.settled();
          await context.chunk({ offset: at }, bytes);
        } else if (isHungUp) {
          const ending = table.byPid(session)?.ending;
          return { lost, exit: ending ? { ...ending } : null };
        } else await fresh;
      }
    } finally {
      terminal.viewers--;
      stopListening();
      for (const signal of signals) signal.removeEventListener('abort', onChange);
    }
  }

  input(console: number, bytes: Uint8Array): { taken: number } {
    const terminal = this.#find(console);
    return { taken: terminal.isHungUp ? bytes.length : this.#o.terminals.input(terminal, bytes) };
  }

  resize({
    console,
    rows,
    columns,
  }: {
    console: number;
    rows: number;
    columns: number;
  }): Record<string, never> {
    const { terminals } = this.#o;
    terminals.resize(this.#find(console), rows, columns);
    return {};
  }

  close(console: number): Record<string, never> {
    const { terminals } = this.#o;
    terminals.close(this.#find(console));
    this.#opened.delete(console);
    return {};
  }

  #endedUnseen(): Terminal[] {
    const now = performance.now();
    return [...this.#opened.values()]
      .filter(({ terminal, until, isSeen }) => terminal.isHungUp && !isSeen && now < until)
      .map(({ terminal }) => terminal)
      .filter(({ session }) => this.#o.table.byPid(session) !== undefined);
  }

  /** @throws DrvsError NotFound */
  #find(console: number): Terminal {
    const opened = this.#opened.get(console);
    return opened && performance.now() < opened.until ? opened.terminal : this.#o.terminals.find(console);
  }

  #row({ number, session, name, rows, columns, viewers }: Terminal): ConsoleRow {
    const entry = this.#o.table.byPid(session);
    if (entry === undefined) throw new DrvsError('NotFound', `console ${number} has ended`);
    const startedAt = new Date(entry.startedAt).toISOString();
    return { console: number, pid: session, command: name, rows, columns, viewers, startedAt };
  }
}

/** Made at the first time. On a full disk it is the root: who wants to make room needs a shell. */
function homeOf(user: string, vfs: VfsControl): string {
  const home = `/home/${user.replaceAll('/', '_')}`;
  try {
    vfs.makeDirectory(home, true);
    return home;
  } catch (error) {
    if (error instanceof DrvsError && error.code === 'InsufficientResources') return '/';
    throw error;
  }
}

/** The process table as TTY sees it. */
function usersOf({ table, signalGroup }: ConsolesOptions): TerminalUsers {
  const groupOf = (pgid: number) => [...table.alive()].filter((entry) => entry.pgid === pgid);
  return {
    membershipOf: (endpoint) => table.byEndpoint(endpoint) ?? null,
    hasGroup: (pgid, sid) => groupOf(pgid).some((entry) => entry.sid === sid),
    signalGroup: (pgid, number) => {
      // Never within a guest's own call: it must have been set aside first.
      setImmediate(() => signalGroup(groupOf(pgid), number));
    },
  };
}
