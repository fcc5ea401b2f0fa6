/**
 * The primary's side of one task's init (libs/dvos/native). It does no I/O. Its owner passes each connection of the init to
 * `attach`, `receive` and `disconnected`; a connection may break at any byte, and nothing is lost or repeated.
 *
 * - Migration: stop listening on the init's socket, then await `detach()`. Keep the session for the next connection.
 * - A move of the primary: disconnect, and pass `save()` to the new primary's constructor.
 * - Failover, or a task restored from a checkpoint: use a new session without state. It takes over the init as it is.
 */
import type { Duplex } from 'node:stream';
import { DrvsError, msg } from '@drvs/contracts';
import { z } from 'zod';
import { type Ending, endingOfExit, endingOfSignal } from '../../processes/ending.js';
import { type Command, encodeCommand } from './command.js';
import { Connections, type RequestHandler } from './connections.js';
import { Frame, MAX_DATA_BYTES, offsetAt, ProtocolViolation, wordAt, words } from './frames.js';
import { Link, LinkState } from './link.js';

/** After `pauseOutput(true)`, at most this much more arrives on each stream. Not below the init's `MAX_QUEUED_BYTES`. */
export const OUTPUT_WINDOW_BYTES = 512 * 1024;
const INPUT_WINDOW_BYTES = 256 * 1024;
const STDIN = 0;
const SIGNAL_TARGETS = { group: 0, command: 256, all: 512 };
const OUTPUTS = { stdout: 1, stderr: 2 } as const;
export type OutputStream = keyof typeof OUTPUTS;

export interface InitHandlers {
  /** `bytes` is valid only during the call. */
  output(stream: OutputStream, bytes: Uint8Array): void;
  /** Where `output` puts it. The init then keeps its output until `outputStored`, for a later primary. */
  readonly log?: { readonly end: number; storeNow(): void };
  /** An init is about to send its output from this offset of its own on. @returns how many of those bytes are stored already */
  resumesOutput?(offset: number | undefined): number;
  /** Comes after all output. The init ends at `release()`. */
  exit(ending: Ending): void;
  /** The init broke the protocol, and the session ignores it from now on. Remove the task. */
  violation(reason: string): void;
  /** A request of a guest command (guest-commands.ts). */
  request: RequestHandler;
  /** `write` accepts more, or the input was closed. */
  inputRoom?(): void;
  /** The init has joined this session. `inputOffset`: the bytes of input that it got from earlier sessions. */
  joined?(status: { isStarted: boolean; inputOffset: number }): void;
  /** The program is running (0), or could not be executed (an errno): a message and exit code 126 or 127 then follow. */
  executed?(errno: number): void;
  /** The command was stopped by a signal, or continued. */
  stopped?(isStopped: boolean): void;
}

const Streams = z.object({
  inputCredit: z.int(),
  isInputClosed: z.boolean(),
  /** Bytes that have arrived and have not been credited again. */
  owed: z.object({ stdout: z.int(), stderr: z.int() }),
  isPaused: z.boolean(),
  hasExited: z.boolean(),
  /** Output that will arrive for the second time. */
  repeatedBytes: z.number().optional(),
});

/** Plain JSON. */
export const InitSessionState = z.object({ link: LinkState, streams: Streams, channels: Connections.State });
export type InitSessionState = z.infer<typeof InitSessionState>;

export class InitSession {
  readonly #link: Link;
  readonly connections: Connections;
  readonly #streams: z.infer<typeof Streams>;
  #detaching: PromiseWithResolvers<void> | null = null;
  #isClosed = false;

  constructor(
    private readonly handlers: InitHandlers,
    state?: InitSessionState,
  ) {
    this.#link = new Link((type, argument, body) => this.#dispatch(type, argument, body), state?.link);
    this.connections = new Connections(
      this.#link,
      (fields, signal) => handlers.request(fields, signal),
      state?.channels,
    );
    this.#streams = structuredClone(state?.streams) ?? {
      inputCredit: INPUT_WINDOW_BYTES,
      isInputClosed: false,
      owed: { stdout: OUTPUT_WINDOW_BYTES, stderr: OUTPUT_WINDOW_BYTES },
      isPaused: false,
      hasExited: false,
    };
    this.#link.onNewInit = (offset) => {
      this.#streams.repeatedBytes = handlers.resumesOutput?.(offset);
    };
    this.#creditOutput();
  }

  get hasExited(): boolean {
    return this.#streams.hasExited;
  }

  /** @param end of the handlers' log */
  outputStored(end: number): void {
    this.#link.release(end);
  }

  /** A new connection of the init, which replaces any earlier one. `send` must not call back into the session. */
  attach(send: (bytes: Uint8Array) => void): void {
    if (this.#isClosed) return;
    this.#link.connect(send);
    if (this.#detaching) this.#link.requestDetach();
  }

  receive(bytes: Uint8Array): void {
    try {
      this.#link.receive(bytes);
    } catch (error) {
      if (!(error instanceof ProtocolViolation)) throw error;
      this.close();
      this.handlers.violation(`the task's init broke the protocol: ${error.message}`);
    }
  }

  /** The connection has closed. */
  disconnected(): void {
    this.#link.disconnect();
    this.#detaching?.resolve();
    this.#detaching = null;
  }

  /** Asks the init to close its connection, and resolves at `disconnected()`. The caller sets the time limit. */
  detach(): Promise<void> {
    if (!this.#link.isConnected) return Promise.resolve();
    this.#detaching ??= Promise.withResolvers();
    this.#link.requestDetach();
    return this.#detaching.promise;
  }

  /** Only resumable connections carry over. Guest commands repeat their requests. */
  save(): InitSessionState {
    return {
      link: this.#link.save(),
      streams: structuredClone(this.#streams),
      channels: this.connections.save(),
    };
  }

  /** Ends the session's connections and requests, without telling the init. */
  close(): void {
    this.#isClosed = true;
    this.disconnected();
    this.connections.close();
  }

  /** An init that has a command already ignores it. @throws DrvsError if the command cannot be passed to a program */
  start(command: Command): void {
    this.#link.send(Frame.start, 0, encodeCommand(command));
  }

  /** Standard input, or keys on a console. @returns how many bytes were accepted; closed input discards all */
  write(bytes: Uint8Array): number {
    if (this.#streams.isInputClosed) return bytes.length;
    const accepted = bytes.subarray(0, this.#streams.inputCredit);
    this.#streams.inputCredit -= accepted.length;
    for (let offset = 0; offset < accepted.length; offset += MAX_DATA_BYTES) {
      this.#link.send(Frame.data, STDIN, accepted.subarray(offset, offset + MAX_DATA_BYTES));
    }
    return accepted.length;
  }

  /** The input was ended, or nothing in the task reads it any more. */
  get isInputClosed(): boolean {
    return this.#streams.isInputClosed;
  }

  /** `write` would accept something. */
  get hasInputRoom(): boolean {
    return this.#streams.isInputClosed || this.#streams.inputCredit > 0;
  }

  endInput(): void {
    if (!this.#streams.isInputClosed) this.#link.send(Frame.end, STDIN);
    this.#streams.isInputClosed = true;
  }

  /** While paused, the command blocks once the window and its pipe are full. */
  pauseOutput(isPaused: boolean): void {
    this.#streams.isPaused = isPaused;
    this.#creditOutput();
  }

  /** Further writes to the stream fail with EPIPE and SIGPIPE; a terminal is hung up. */
  closeOutput(stream: OutputStream): void {
    this.#link.send(Frame.close, OUTPUTS[stream]);
  }

  /** SIGKILL, SIGSTOP and SIGCONT go to every process of the task, others to `target`. An init of 0.2.0 knows only the group. */
  signal(number: number, target: keyof typeof SIGNAL_TARGETS = 'group'): void {
    this.#link.send(Frame.signal, number + SIGNAL_TARGETS[target]);
  }

  resize(rows: number, columns: number): void {
    this.#link.send(Frame.resize, 0, words(rows, columns));
  }

  /** The console was closed, or the `on` that started the task is gone: closes those streams and sends SIGHUP. */
  hangUp(): void {
    this.#link.send(Frame.hangUp, 0);
  }

  /** Acknowledges the exit, and the init ends. */
  release(): void {
    this.#link.send(Frame.release, 0);
  }

  /** A TCP connection from inside the task to the first of `addresses` that accepts it. It survives migrations. */
  async connect(port: number, addresses: readonly string[] = ['127.0.0.1', '::1']): Promise<Duplex> {
    for (const address of addresses) {
      const connection = await this.connections.open(address, port);
      if (connection !== null) return connection;
    }
    throw new DrvsError('NotFound', msg`nothing in the task listens on port ${port}`, {
      hint: 'Start the server first, and check its port.',
    });
  }

  #dispatch(type: number, argument: number, body: Buffer): void {
    if (type === Frame.status) {
      this.handlers.joined?.({ isStarted: argument !== 0, inputOffset: offsetAt(body, 0) });
    } else if (type === Frame.stopped) this.handlers.stopped?.(argument !== 0);
    else if (type === Frame.executed) this.handlers.executed?.(argument);
    else if (type === Frame.exit) this.#exit(argument);
    else if (argument === STDIN) this.#inputFrame(type, body);
    else if (argument > OUTPUTS.stderr) {
      // Otherwise a connection would wait for the output ahead of it.
      if (this.#link.isHolding) this.handlers.log?.storeNow();
      this.connections.receive(type, argument, body);
    } else if (type === Frame.data) this.#output(argument === OUTPUTS.stdout ? 'stdout' : 'stderr', body);
    else throw new ProtocolViolation(`frame type ${type} is unexpected`);
  }

  #inputFrame(type: number, body: Buffer): void {
    const streams = this.#streams;
    if (type === Frame.close) streams.isInputClosed = true;
    else if (type !== Frame.credit) throw new ProtocolViolation(`frame type ${type} is unexpected`);
    else streams.inputCredit = Math.min(INPUT_WINDOW_BYTES, streams.inputCredit + wordAt(body, 0));
    this.handlers.inputRoom?.();
  }

  #output(stream: OutputStream, bytes: Buffer): void {
    const { owed, hasExited, repeatedBytes = 0 } = this.#streams;
    owed[stream] += bytes.length;
    if (owed[stream] > OUTPUT_WINDOW_BYTES || bytes.length === 0 || hasExited) {
      throw new ProtocolViolation('output is empty or exceeds its credit');
    }
    this.#streams.repeatedBytes = Math.max(0, repeatedBytes - bytes.length);
    if (bytes.length > repeatedBytes) {
      const { log } = this.handlers;
      const formerEnd = log?.end;
      this.handlers.output(stream, bytes.subarray(repeatedBytes));
      // No write to the pool would release output that the log has left out.
      if (log && log.end !== formerEnd) this.#link.hold(log.end);
    }
    this.#creditOutput();
  }

  #creditOutput(): void {
    const { owed, isPaused } = this.#streams;
    for (const stream of ['stdout', 'stderr'] as const) {
      if (isPaused || owed[stream] < OUTPUT_WINDOW_BYTES / 4) continue;
      this.#link.send(Frame.credit, OUTPUTS[stream], words(owed[stream]));
      owed[stream] = 0;
    }
  }

  /** `status` is that of wait(2). */
  #exit(status: number): void {
    if (this.#streams.hasExited) throw new ProtocolViolation('the command ended twice');
    this.#streams.hasExited = true;
    this.#streams.isInputClosed = true;
    const signal = status & 0x7f;
    this.handlers.exit(signal === 0 ? endingOfExit(status >> 8) : endingOfSignal(signal));
  }
}
