import { DrvsError, msg } from '@drvs/contracts';
import { type Endpoint, OK } from '@drvs/drvmm-core';
import { z } from 'zod';
import { TERMINAL_NUMBERS, Terminal, TerminalSnapshot, type TerminalUsers } from './terminal.js';

/** Ids have 16 bits: so many terminals of one number are distinct. */
const SERIALS = 65_536 / TERMINAL_NUMBERS;
const ROWS = 24;
const COLUMNS = 80;

export const TerminalsSnapshot = z.object({
  serial: z.int(),
  terminals: z.array(TerminalSnapshot),
  /** Only in a switchover: those that are hung up, and have output left to show. */
  ended: z.array(TerminalSnapshot).optional(),
});
export type TerminalsSnapshot = z.infer<typeof TerminalsSnapshot>;

/** What nobody has joined yet: a terminal without processes. */
const NOBODY: TerminalUsers = {
  membershipOf: () => null,
  hasGroup: () => false,
  signalGroup: () => {},
};

/** The terminals of a DRVM, `/dev/tty1` and on. */
export class Terminals {
  readonly #terminals = new Map<number, Terminal>();
  #serial = 0;
  #users = NOBODY;
  /** Called when a program that waits for the terminal may go on. */
  onReady: (terminal: Terminal) => void = () => {};
  /** Called when a terminal comes or goes. */
  onChanged: (terminal: Terminal, isOpen: boolean) => void = () => {};

  /** The processes of the DRVM, when its primary starts. */
  join(users: TerminalUsers): void {
    this.#users = users;
  }

  /** @param number one that is free, from 1 and below TERMINAL_NUMBERS */
  open(name: string, number: number, rows = ROWS, columns = COLUMNS): Terminal {
    const terminal = new Terminal(
      this.#nextSerial() * TERMINAL_NUMBERS + number,
      name,
      rows,
      columns,
      this.#usersNow,
    );
    this.#terminals.set(number, terminal);
    this.onChanged(terminal, true);
    return terminal;
  }

  #nextSerial(): number {
    this.#serial = (this.#serial + 1) % SERIALS;
    return this.#serial;
  }

  byId(id: number): Terminal | undefined {
    const terminal = this.#terminals.get(id % TERMINAL_NUMBERS);
    return terminal?.id === id ? terminal : undefined;
  }

  all(): Terminal[] {
    return [...this.#terminals.values()];
  }

  /** What somebody types. @returns how much of it was taken. */
  input(terminal: Terminal, bytes: Uint8Array): number {
    const count = terminal.line.input(bytes);
    this.onReady(terminal);
    return count;
  }

  resize(terminal: Terminal, rows: number, columns: number): void {
    if (terminal.setSize(rows, columns) === OK) return;
    throw new DrvsError('InvalidInput', msg`a terminal cannot have ${rows} rows of ${columns} columns`);
  }

  /** The terminal is no more; its number is free. */
  close(terminal: Terminal): void {
    if (this.#terminals.get(terminal.number) !== terminal) return;
    this.#terminals.delete(terminal.number);
    terminal.hangUp();
    this.onReady(terminal);
    this.onChanged(terminal, false);
  }

  /** A group of the session gets what is typed there, if the session has a terminal. */
  bringForward(sid: number, pgid: number): void {
    const terminal = this.ofSession(sid);
    if (terminal === undefined) return;
    terminal.foreground = pgid;
    this.onReady(terminal);
  }

  /** The one whose session this process has founded. */
  ofSession(pid: number): Terminal | undefined {
    return this.all().find(({ session }) => session === pid);
  }

  pack(): TerminalsSnapshot {
    return { serial: this.#serial, terminals: this.all().map((terminal) => terminal.pack()) };
  }

  restore({ serial, terminals }: TerminalsSnapshot): void {
    this.#serial = serial;
    for (const packed of terminals) {
      const terminal = Terminal.restore(packed, this.#usersNow);
      this.#terminals.set(terminal.number, terminal);
    }
  }

  /** Delegates to the users that have joined by the time of the call. */
  readonly #usersNow: TerminalUsers = {
    membershipOf: (endpoint: Endpoint) => this.#users.membershipOf(endpoint),
    hasGroup: (pgid, sid) => this.#users.hasGroup(pgid, sid),
    signalGroup: (pgid, signal) => this.#users.signalGroup(pgid, signal),
  };
}
