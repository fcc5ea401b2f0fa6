import { DrvsError } from '@drvs/contracts';
import { type Console, ConsoleManager, type ConsoleProvider } from '@drvs/dvos/processes';
import { plain } from '../../abi/termios.js';
import { TERMINAL_NUMBERS, Terminal, type TerminalUsers } from '../../storage/tty/terminal.js';
import type { Terminals, TerminalsSnapshot } from '../../storage/tty/terminals.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';

const LOGIN_SHELL = ['/bin/sh', '-l'];

export interface ConsolesOptions {
  readonly table: ProcessTable;
  readonly terminals: Terminals;
  readonly vfs: VfsControl;
  /** Starts a program whose standard streams are the terminal. */
  start(request: ConsoleProgram, terminal: Terminal): Promise<ProcessEntry>;
  signalGroup(entries: readonly ProcessEntry[], signal: number): void;
  /** Resolves when the terminals, as they are now, would survive the loss of the primary. */
  settled(): Promise<void>;
  /** Aborted when another container becomes the primary. */
  readonly leaving: AbortSignal;
}

export interface ConsoleProgram {
  readonly program: string;
  readonly args: string[];
  readonly env: Record<string, string>;
  readonly node: string | null;
  readonly avoid: string[];
  /** It restarts on another node when its own is lost. */
  readonly restart: boolean;
}

/** A console is a terminal with a session of processes. */
export class Consoles extends ConsoleManager {
  /** @param opened when this primary opened or took over each terminal. TTY forgets one as soon as it is hung up. */
  constructor(
    private readonly options: ConsolesOptions,
    private readonly opened = new Map<Terminal, number>(),
  ) {
    super(providerOf(options, opened));
    options.terminals.join(usersOf(options));
  }

  pack(): TerminalsSnapshot {
    const ended = [...this.opened.keys()].filter(
      ({ isHungUp, screen }) => isHungUp && (!screen.isSeen || screen.viewers.size > 0),
    );
    return { ...this.options.terminals.pack(), ended: ended.map((terminal) => terminal.pack()) };
  }

  /** Their viewers attach again, which may be after a short command has ended. */
  restore(snapshot: TerminalsSnapshot): void {
    const { options, opened } = this;
    options.terminals.restore(snapshot);
    const ended = (snapshot.ended ?? []).map((packed) => Terminal.restore(packed, usersOf(options)));
    for (const terminal of ended) terminal.isHungUp = true;
    for (const terminal of [...options.terminals.all(), ...ended]) opened.set(terminal, Date.now());
  }
}

function providerOf(
  { table, terminals, vfs, start, settled, leaving }: ConsolesOptions,
  opened: Map<Terminal, number>,
): ConsoleProvider {
  const consoleOf = (terminal: Terminal): Console => ({
    number: terminal.number,
    openedAt: opened.get(terminal) ?? 0,
    screen: terminal.screen,
    changes: terminal.changes,
    hasEnded: () => terminal.isHungUp,
    exit() {
      const ending = table.byPid(terminal.session)?.ending;
      return ending ? { ...ending } : null;
    },
    describe() {
      const { session: pid, name: command, rows, columns } = terminal;
      const entry = table.byPid(pid);
      return pid !== 0 && entry ? { pid, command, rows, columns, startedAt: entry.startedAt } : null;
    },
    input: (bytes) => (terminal.isHungUp ? bytes.length : terminals.input(terminal, bytes)),
    resize: (rows, columns) => terminals.resize(terminal, rows, columns),
    repaint: () => terminal.repaint(),
    // The next primary must continue at the offset that the viewer has reached.
    beforeShowing: settled,
    hangUp: () => terminals.close(terminal),
    forget: () => void opened.delete(terminal),
  });
  return {
    maxConsoles: TERMINAL_NUMBERS - 1,
    replaysToFirstViewer: false,
    closed: leaving,
    all: () => [...new Set([...terminals.all(), ...opened.keys()])].map(consoleOf),
    async start({ command, user, env, node, avoid, rows, columns, echo }, number, restart) {
      const [program, ...args] = command.length === 0 ? LOGIN_SHELL : command;
      const home = homeOf(user, vfs);
      const environment = {
        HOME: home,
        USER: user,
        PATH: '/bin',
        TERM: 'xterm-256color',
        PWD: home,
        LANG: 'C.UTF-8',
        ...env,
      };
      const terminal = terminals.open(command.join(' ') || 'sh', number, rows, columns);
      opened.set(terminal, Number.POSITIVE_INFINITY);
      if (!echo) terminal.line.configure(plain(), false);
      try {
        await start({ program: program!, args, env: environment, node, avoid, restart }, terminal);
      } catch (error) {
        opened.delete(terminal);
        terminals.close(terminal);
        throw error;
      }
      if (opened.has(terminal)) opened.set(terminal, Date.now());
      return consoleOf(terminal);
    },
  };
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
