import { DrvsError, msg } from '@drvs/contracts';
import { type Endpoint, isSystemEndpoint, type Message, NOTIFY_MESSAGE, TTY } from '@drvs/drvmm-core';
import type { HostOutputStore, OutputPiece, StreamName } from '@drvs/dvos/processes';
import type { Server, ServerPort } from '../../abi/server.js';
import { EBADCALL, EIO, EPERM, OK } from '../../abi/statuses.js';
import { DEV_STATUS, DEV_WRITE, FD } from '../../abi/vfs-calls.js';
import type { TerminalDriver } from '../vfs/device.js';
import type { Terminal } from './terminal.js';
import { Terminals } from './terminals.js';

/** Called with every piece of output as it is written. The bytes are valid only during the call. */
export type OutputListener = (pid: number, piece: OutputPiece) => void;

/** Lines are numbered by the pid of the process that they belong to. */
export const MAX_LINE_NUMBER = 2 ** 30 - 1;
/** One `read` at most. */
export const MAX_READ_BYTES = 256 * 1024;

/** TTY for its neighbours in the primary container. */
export interface TtyControl {
  /** Of those who work interactively. */
  readonly terminals: Terminals;
  /** Pids of which output is kept, also from before the container's start: PM gives none of them again. */
  pids(): number[];
  /** A new process: its log begins. @returns the line, for `VfsControl.attach`. */
  open(pid: number): number;
  /**
   * Output from `offset` on, in the order of writing, at most `max` bytes; from the first byte kept when that is
   * later. Empty when there is none (yet). @throws NotFound for a pid of which nothing is known.
   */
  read(pid: number, offset: number, max?: number): OutputPiece[];
  /** Offsets: `lost` is that of the first byte kept (so many were dropped before it), `end` that after the last. */
  extent(pid: number): { lost: number; end: number };
  /** @returns how to stop listening. */
  onOutput(listener: OutputListener): () => void;
  /** The process has ended; its output stays readable. A terminal whose session it led is hung up. */
  close(pid: number): void;
  /** The process continues under this new primary: more will come. */
  reopen(pid: number): void;
  /** Forgets the output. */
  remove(pid: number): void;
}

/**
 * TTY: terminals (terminals.ts), and logs: each other process's standard output and standard error go to a line here, which keeps them in the order
 * of writing, counts their bytes as one stream, and notifies listeners.
 */
export class TtyServer implements Server, TerminalDriver {
  readonly endpoint: Endpoint = TTY;
  readonly #port: ServerPort;
  readonly store: HostOutputStore;
  readonly #listeners = new Set<OutputListener>();
  readonly control: TtyControl;
  readonly #terminals = new Terminals();

  constructor({ port, store }: { port: ServerPort; store: HostOutputStore }) {
    this.#port = port;
    this.store = store;
    this.control = {
      terminals: this.#terminals,
      pids: () => store.lines(),
      open: (pid) => {
        if (!Number.isInteger(pid) || pid < 0 || pid > MAX_LINE_NUMBER) {
          throw new DrvsError('InvalidInput', msg`${pid} cannot be the number of a terminal line`);
        }
        store.create(pid);
        return pid;
      },
      read: (pid, offset, max = MAX_READ_BYTES) => {
        this.#extent(pid);
        if (!Number.isSafeInteger(offset) || offset < 0) {
          throw new DrvsError('InvalidInput', msg`offset ${offset} is not a non-negative whole number`);
        }
        return store.read(pid, offset, Math.min(max, MAX_READ_BYTES));
      },
      extent: (pid) => {
        const { start, end } = this.#extent(pid);
        return { lost: start, end };
      },
      onOutput: (listener) => {
        this.#listeners.add(listener);
        return () => this.#listeners.delete(listener);
      },
      close: (pid) => {
        store.finish(pid);
        const terminal = this.#terminals.ofSession(pid);
        if (terminal !== undefined) this.#terminals.close(terminal);
      },
      reopen: (pid) => store.reopen(pid),
      remove: (pid) => store.remove(pid),
    };
  }

  at(id: number): Terminal | undefined {
    return this.#terminals.byId(id);
  }

  retain(line: number, offset: number | null): void {
    this.store.retain(line, offset);
  }

  /** Called by VFS for descriptors on a line, and by `onMessage`. */
  write(minor: number, bytes: Uint8Array): number {
    const line = minor >>> 1;
    const stream: StreamName = minor & 1 ? 'stderr' : 'stdout';
    const extent = this.store.extent(line);
    if (!extent) return EIO;
    if (bytes.length === 0) return 0;
    this.store.append(line, stream, bytes);
    for (const listener of this.#listeners) listener(line, { stream, offset: extent.end, bytes });
    return bytes.length;
  }

  onMessage(message: Message, data: Uint8Array): void {
    if (message.type === NOTIFY_MESSAGE) {
      this.#port.notify(message.source);
      return;
    }
    const { source } = message;
    message.type = isSystemEndpoint(source) ? this.#serve(message, data) : EPERM;
    this.#port.reply(source, message);
  }

  #serve({ type, words }: Message, data: Uint8Array): number {
    const minor = words[FD]!;
    if (type === DEV_WRITE) return this.write(minor, data);
    if (type === DEV_STATUS) return this.store.extent(minor >>> 1) ? OK : EIO;
    return EBADCALL;
  }

  #extent(pid: number): { start: number; end: number } {
    const extent = this.store.extent(pid);
    if (!extent) throw new DrvsError('NotFound', msg`no output of process ${pid} is retained`);
    return extent;
  }
}
