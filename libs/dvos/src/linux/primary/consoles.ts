/** A console is a task on a terminal. It keeps running when nobody is attached. */

import { type ConsoleRow, DrvsError, type OpenConsole, type RpcContext } from '@drvs/contracts';
import type { Params, Reply } from '../../driver/methods.js';
import { imageEnvironment } from './image-environment.js';
import type { Primary } from './primary.js';
import type { Screen } from './screen.js';
import type { Task } from './task.js';

/** Each keeps up to 1.25 MiB in the primary's memory. */
const MAX_CONSOLES = 64;
/** Ctrl-D, which clients also send to a console that reads from a pipe. */
const END_OF_FILE = 0x04;
const CHUNK_BYTES = 32 * 1024;
/** For this long after its opening, a console that has ended can still be attached to. */
const LINGER_MS = 30_000;
/** A console that was closed is killed after this, if it ignores SIGHUP. */
const HANG_UP_GRACE_MS = 5_000;

export class Consoles {
  constructor(private readonly primary: Primary) {}

  list(): ConsoleRow[] {
    return this.#all()
      .filter(({ state, screen }) => state !== 'ended' || !screen!.isSeen)
      .map(rowOf)
      .sort((a, b) => a.console - b.console);
  }

  async open({ command, env, node, avoid, rows, columns, echo }: OpenConsole): Promise<ConsoleRow> {
    const { SHELL = 'bash' } = imageEnvironment(this.primary.o.slice.layout.environment);
    const task = await this.primary.tasks.start({
      argv: command.length === 0 ? [SHELL, '-l'] : command,
      env: { TERM: echo ? 'xterm-256color' : 'dumb', ...env },
      node,
      avoid,
      console: { number: this.#freeNumber(), rows, columns, isTerminal: echo },
      // A shell that is fed a script must not run the rest of it without the state that its beginning made.
      restart: command.length === 0 && echo,
    });
    return rowOf(task);
  }

  /** Shows the console until it ends. */
  async attach(
    { console, offset, rows, columns }: Params<'console.attach'>,
    context: RpcContext,
  ): Promise<Reply<'console.attach'>> {
    const task = this.#find(console);
    const screen = task.screen!;
    const isReturning = screen.isSeen && offset === null;
    const viewer = {
      next: offset ?? (isReturning ? screen.log.lastScreen(rows ?? task.record.console!.rows) : 0),
    };
    screen.isSeen = true;
    screen.viewers.add(viewer);
    if (isReturning) this.#repaint(task);
    if (rows !== undefined && columns !== undefined) this.resize({ console, rows, columns });
    try {
      return await this.#show(task, screen, viewer, context);
    } finally {
      screen.viewers.delete(viewer);
      if (!this.primary.signal.aborted) task.pace();
    }
  }

  async #show(
    task: Task,
    { log }: Screen,
    viewer: { next: number },
    context: RpcContext,
  ): Promise<Reply<'console.attach'>> {
    const { signal } = this.primary;
    let lost = 0;
    for (;;) {
      signal.throwIfAborted();
      const { offset, bytes } = log.read(viewer.next, CHUNK_BYTES);
      lost += Math.max(0, offset - viewer.next);
      viewer.next = offset + bytes.length;
      task.pace();
      await context.chunk({ offset }, bytes);
      await task.changes.until(() => viewer.next < log.end || task.state === 'ended', context.signal, signal);
      if (viewer.next >= log.end) return { lost, exit: task.record.ending ?? null };
    }
  }

  input(console: number, bytes: Uint8Array): { taken: number } {
    const { state, session, record } = this.#find(console);
    // Keys for a shell that is gone must not reach the one that replaces it.
    if (state !== 'running' && state !== 'migrating') return { taken: bytes.length };
    const end = record.console!.isTerminal ? -1 : bytes.indexOf(END_OF_FILE);
    const taken = session.write(end < 0 ? bytes : bytes.subarray(0, end));
    if (taken !== end) return { taken };
    session.endInput();
    return { taken: bytes.length };
  }

  resize({ console, rows, columns }: Params<'console.resize'>): void {
    const { record, session, state } = this.#find(console);
    Object.assign(record.console!, { rows, columns });
    if (state === 'running' || state === 'migrating') session.resize(rows, columns);
  }

  close(console: number): void {
    const task = this.#find(console);
    const { tasks } = this.primary;
    tasks.terminate(task, 'its console was closed');
    task.screen = null;
    task.pace();
    setTimeout(() => tasks.abort(task, 'its console was closed'), HANG_UP_GRACE_MS).unref();
  }

  /** A program that fills the screen paints it again when the size changes. */
  #repaint({ record, session, state }: Task): void {
    if (state !== 'running') return;
    const { rows, columns } = record.console!;
    session.resize(rows, columns + 1);
    session.resize(rows, columns);
  }

  #all(): Task[] {
    const consoles = this.primary.table.all().filter(({ screen }) => screen !== null);
    for (const task of consoles)
      if (task.state === 'ended' && Date.now() - task.record.startedAt > LINGER_MS) task.screen = null;
    return consoles.filter(({ screen }) => screen !== null);
  }

  /** The number of a console that has ended and was seen is free again. */
  #freeNumber(): number {
    const taken = new Set(this.list().map((row) => row.console));
    let number = 1;
    while (taken.has(number)) number++;
    if (number > MAX_CONSOLES) {
      throw new DrvsError('InsufficientResources', `the DRVM has ${MAX_CONSOLES} consoles open`, {
        hint: 'Close one that is no longer needed; `drvs console --list` shows them.',
      });
    }
    for (const task of this.#all()) if (task.record.console!.number === number) task.screen = null;
    return number;
  }

  #find(number: number): Task {
    const task = this.#all().find(({ record }) => record.console!.number === number);
    if (task !== undefined) return task;
    throw new DrvsError('NotFound', `the DRVM has no console ${number}`);
  }
}

function rowOf({ pid, command, record, screen }: Task): ConsoleRow {
  const { number, rows, columns } = record.console!;
  const startedAt = new Date(record.startedAt).toISOString();
  return { console: number, pid, command, rows, columns, viewers: screen?.viewers.size ?? 0, startedAt };
}
