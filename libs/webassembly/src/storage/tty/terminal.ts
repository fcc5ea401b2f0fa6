import { EINVAL, EIO, type Endpoint, EPERM, OK, SUSPENDED } from '@drvs/drvmm-core';
import { Changes } from '@drvs/dvos/driver';
import { Screen, SIGCONT, SIGHUP, SIGTTIN, SIGTTOU, SIGWINCH } from '@drvs/dvos/processes';
import { z } from 'zod';
import { packTermios, sane, type Termios, TOSTOP, unpackTermios } from '../../abi/termios.js';
import type { OpenTerminal } from '../vfs/terminal-files.js';
import { LineDiscipline } from './line-discipline.js';

const MAX_ROWS = 1000;
const MAX_COLUMNS = 1000;
const isSize = (value: number, max: number): boolean => Number.isInteger(value) && value > 0 && value <= max;

/** What TTY knows of processes, and does to them. */
export interface TerminalUsers {
  /** Of a process that lives. */
  membershipOf(endpoint: Endpoint): { pgid: number; sid: number } | null;
  hasGroup(pgid: number, sid: number): boolean;
  /** To all processes of a group, after the present call. */
  signalGroup(pgid: number, signal: number): void;
}

/** Numbers of terminals are below this. */
export const TERMINAL_NUMBERS = 64;

/** A terminal on its way from one primary to the next. */
export const TerminalSnapshot = z.object({
  id: z.int(),
  name: z.string(),
  rows: z.int(),
  columns: z.int(),
  session: z.int(),
  foreground: z.int(),
  settings: z.string(),
  isStopped: z.boolean(),
  ready: z.array(z.string()),
  line: z.string(),
  end: z.number(),
  screen: z.string(),
});
export type TerminalSnapshot = z.infer<typeof TerminalSnapshot>;

/**
 * A terminal that programs have open, and that outlives its viewers. It belongs to a
 * session; of that, the foreground group may read from it and gets what its keys say.
 */
export class Terminal implements OpenTerminal {
  readonly line: LineDiscipline;
  readonly screen = new Screen();
  /** Pid of the session's first process. 0: not yet taken. */
  session = 0;
  foreground = 0;
  isHungUp = false;
  /** Notified when there is something new to be seen. */
  readonly changes = new Changes();

  constructor(
    /** By which its open files know it: a later terminal of the same number has another one. */
    readonly id: number,
    /** What runs in it, for lists. */
    readonly name: string,
    public rows: number,
    public columns: number,
    private readonly users: TerminalUsers,
  ) {
    this.line = new LineDiscipline({
      show: (bytes) => {
        this.screen.append(bytes);
        this.changes.notify();
      },
      signal: (signal) => this.#signal(signal),
    });
  }

  /** /dev/ttyN. */
  get number(): number {
    return this.id % TERMINAL_NUMBERS;
  }

  #signal(signal: number): void {
    if (this.foreground !== 0) this.users.signalGroup(this.foreground, signal);
  }

  /** A process begins its session here. */
  take(pid: number): void {
    this.session = pid;
    this.foreground = pid;
  }

  /** The session's first process begins again: its job in the foreground is hung up, and viewers see why. */
  reset(notice: string): void {
    if (this.foreground !== this.session) this.#signal(SIGHUP);
    this.foreground = this.session;
    this.line.configure(sane(), true);
    this.line.write(Buffer.from(`\n[${notice}]\n`));
  }

  // ---- from programs

  /** @returns bytes read, 0 at the end, SUSPENDED, or a negative status. */
  read(target: Uint8Array, reader: Endpoint): number {
    if (this.isHungUp) return 0;
    if (this.#isBackground(reader, SIGTTIN)) return SUSPENDED;
    return this.line.read(target) ?? SUSPENDED;
  }

  write(bytes: Uint8Array, writer: Endpoint): number {
    if (this.isHungUp) return EIO;
    if (this.line.isStopped) return SUSPENDED;
    if (this.line.settings.lflag & TOSTOP && this.#isBackground(writer, SIGTTOU)) return SUSPENDED;
    this.line.write(bytes);
    return bytes.length;
  }

  /** One of the session's other groups is stopped when it wants to use the terminal, and goes on when it may. */
  #isBackground(endpoint: Endpoint, signal: number): boolean {
    const member = this.users.membershipOf(endpoint);
    if (member === null || member.sid !== this.session || member.pgid === this.foreground) return false;
    this.users.signalGroup(member.pgid, signal);
    return true;
  }

  readable(): number {
    return this.line.readable() ?? SUSPENDED;
  }

  attributes(): Uint8Array {
    return packTermios(this.line.settings);
  }

  setAttributes(bytes: Uint8Array, flush: boolean): boolean {
    const settings = unpackTermios(bytes);
    if (settings !== null) this.line.configure(settings, flush);
    return settings !== null;
  }

  setForeground(pgid: number): number {
    if (!this.users.hasGroup(pgid, this.session)) return EPERM;
    this.foreground = pgid;
    return OK;
  }

  setSize(rows: number, columns: number): number {
    if (!isSize(rows, MAX_ROWS) || !isSize(columns, MAX_COLUMNS)) return EINVAL;
    if (rows === this.rows && columns === this.columns) return OK;
    this.rows = rows;
    this.columns = columns;
    this.#signal(SIGWINCH);
    return OK;
  }

  /** Programs that fill the screen paint it again. */
  repaint(): void {
    this.#signal(SIGWINCH);
  }

  /** Nobody will type here again: programs get SIGHUP, and read an end of file. */
  hangUp(): void {
    if (this.isHungUp) return;
    this.isHungUp = true;
    for (const group of new Set([this.foreground, this.session])) {
      if (group === 0) continue;
      this.users.signalGroup(group, SIGHUP);
      this.users.signalGroup(group, SIGCONT);
    }
    this.changes.notify();
  }

  // ---- switchover

  pack(): TerminalSnapshot {
    const { id, name, rows, columns, session, foreground, line, screen } = this;
    return {
      id,
      name,
      rows,
      columns,
      session,
      foreground,
      settings: Buffer.from(packTermios(line.settings)).toString('base64'),
      isStopped: line.isStopped,
      ...line.pack(),
      end: screen.end,
      screen: screen.pack(),
    };
  }

  static restore(packed: TerminalSnapshot, users: TerminalUsers): Terminal {
    const terminal = new Terminal(packed.id, packed.name, packed.rows, packed.columns, users);
    terminal.session = packed.session;
    terminal.foreground = packed.foreground;
    const settings = unpackTermios(Buffer.from(packed.settings, 'base64')) as Termios;
    terminal.line.restore(settings, packed);
    terminal.line.isStopped = packed.isStopped;
    terminal.screen.restore(packed.end, Buffer.from(packed.screen, 'base64'));
    return terminal;
  }
}
