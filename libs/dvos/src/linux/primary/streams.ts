/** The standard streams of tasks as clients use them (docs/using/streams.md). */
import { type Attach, DrvsError, type InputStatus, type RpcContext } from '@drvs/contracts';
import type { Params, Reply } from '../../driver/methods.js';
import { within } from '../waiting.js';
import type { Primary } from './primary.js';
import type { Task } from './task.js';

/** How long a task waits for a client while the API is down; clients retry for as long. */
const CLIENT_TIMEOUT_MS = 10 * 60_000;
/** Shorter than the timeout of a call. */
const INPUT_WAIT_MS = 10_000;
const CHUNK_BYTES = 64 * 1024;

export class Streams {
  readonly #attachedReaders = new Set<Params<'process.output'>>();
  readonly #timeouts = new Map<number, NodeJS.Timeout>();

  constructor(private readonly primary: Primary) {
    for (const task of primary.table.alive()) this.#expectClient(task);
    primary.signal.addEventListener('abort', () => this.#timeouts.forEach(clearTimeout));
  }

  /** From now on the task waits for a client to acknowledge its output. */
  attach(task: Task, { stdin }: Attach): void {
    Object.assign(task.streams, { acknowledged: 0, isInputStreamed: stdin });
    task.pace();
    this.#expectClient(task);
  }

  async output(request: Params<'process.output'>, context: RpcContext): Promise<Reply<'process.output'>> {
    const task = this.primary.table.known(request.pid);
    if (request.attached) this.#attachedReaders.add(request);
    try {
      return await this.#send(task, request, context);
    } finally {
      if (this.#attachedReaders.delete(request)) this.#expectClient(task);
    }
  }

  async #send(
    task: Task,
    request: Params<'process.output'>,
    context: RpcContext,
  ): Promise<Reply<'process.output'>> {
    const { log, record, changes } = task;
    const { signal, tasks } = this.primary;
    // Without `follow`, a fast writer must not keep the response open.
    const last = request.follow ? Number.POSITIVE_INFINITY : log.end;
    let next = request.offset;
    let lost = 0;
    for (;;) {
      if (record.ending ? next >= log.end : next >= last) {
        const exit = record.ending && (await tasks.diagnosed(task, { isUrgent: request.attached === true }));
        return { nextOffset: next, lost, exit: exit ?? null };
      }
      await changes.until(() => next < log.end || record.ending !== undefined, context.signal, signal);
      signal.throwIfAborted();
      const { end } = log;
      const pieces = next < end ? await log.read(next) : [];
      if (pieces.length === 0 && next < end) {
        lost += end - next;
        next = end;
      }
      for (const { stream, offset, bytes } of pieces) {
        lost += offset - next;
        next = offset + bytes.length;
        for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
          await context.chunk({ stream, offset: offset + at }, bytes.subarray(at, at + CHUNK_BYTES));
      }
    }
  }

  acknowledge({ pid, offset, close }: Params<'process.acknowledge'>): void {
    const task = this.primary.table.known(pid);
    const { streams, session, log } = task;
    streams.acknowledged = Math.max(streams.acknowledged ?? 0, Math.min(offset, log.end));
    if (close && !streams.isOutputClosed) {
      streams.isOutputClosed = true;
      session.closeOutput('stdout');
      session.closeOutput('stderr');
    }
    // What is still in transit must pass, or the exit would never follow.
    if (streams.isOutputClosed) streams.acknowledged = null;
    task.pace();
    this.#expectClient(task);
  }

  input({ pid, offset, end }: Params<'process.input'>, bytes: Uint8Array): InputStatus {
    const { streams, session, state } = this.primary.table.known(pid);
    const received = streams.inputOffset ?? 0;
    if (state === 'ended') return { nextOffset: offset, closed: true };
    if (!streams.isInputStreamed || session.isInputClosed) return { nextOffset: received, closed: true };
    if (offset > received) {
      throw new DrvsError('InvalidInput', `offset ${offset} leaves a gap in the input of process ${pid}`, {
        field: 'offset',
        hint: `Continue at offset ${received}.`,
      });
    }
    const rest = bytes.subarray(received - offset);
    const taken = session.write(rest);
    streams.inputOffset = received + taken;
    if (end && streams.inputOffset === offset + bytes.length) session.endInput();
    return { nextOffset: streams.inputOffset, closed: session.isInputClosed };
  }

  async awaitInputRoom(pid: number, signal: AbortSignal): Promise<void> {
    const task = this.primary.table.known(pid);
    const hasRoom = (): boolean => task.state === 'ended' || task.session.hasInputRoom;
    const over = new AbortController();
    await within(INPUT_WAIT_MS, task.changes.until(hasRoom, signal, this.primary.signal, over.signal));
    over.abort();
  }

  /** Lets the task continue without its client, unless that is connected. Unfinished input stays open. */
  detach(pid: number): void {
    if ([...this.#attachedReaders].some((reader) => reader.pid === pid)) return;
    clearTimeout(this.#timeouts.get(pid));
    this.#timeouts.delete(pid);
    const task = this.primary.table.find(pid);
    if (task === undefined) return;
    task.streams.acknowledged = null;
    task.pace();
  }

  /** Restarts the time within which the client must connect. */
  #expectClient({ pid, streams }: Task): void {
    if (streams.acknowledged === null || this.primary.signal.aborted) return;
    clearTimeout(this.#timeouts.get(pid));
    this.#timeouts.set(pid, setTimeout(() => this.detach(pid), CLIENT_TIMEOUT_MS).unref());
  }
}
