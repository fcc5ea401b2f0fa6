/** A client of the QEMU Machine Protocol. */

import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { DrvsError, msg } from '@drvs/contracts';
import { Changes } from '../../driver/changes.js';

const TIMEOUT_MS = 60_000;
const JOB_POLL_MS = 1_000;

interface QemuJob {
  id: string;
  status: string;
  error?: string;
}

export class Qmp {
  readonly #pending = new Map<number, PromiseWithResolvers<unknown> & { timeoutMs: number }>();
  readonly #changes = new Changes();
  #lastId = 0;
  #events = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly stream: Duplex,
    private readonly onEvent: (name: string) => void = () => {},
  ) {
    createInterface(stream)
      .on('line', (line) => this.#receive(line))
      .on('error', () => this.close());
    stream.on('close', () => {
      for (const { reject } of this.#pending.values()) reject(notResponding());
      this.#notify('CLOSED');
    });
    stream.write('{"execute":"qmp_capabilities"}\n');
  }

  get isClosed(): boolean {
    return this.stream.destroyed;
  }

  close(): void {
    this.stream.destroy();
  }

  async call<T = object>(execute: string, args: object = {}, timeoutMs = TIMEOUT_MS): Promise<T> {
    if (this.isClosed) throw notResponding();
    const id = ++this.#lastId;
    const response = Promise.withResolvers<unknown>();
    this.#pending.set(id, { ...response, timeoutMs });
    if (this.#pending.size === 1) this.#timeOldestCall();
    this.stream.write(`${JSON.stringify({ execute, arguments: args, id })}\n`);
    try {
      return (await response.promise) as T;
    } finally {
      this.#pending.delete(id);
      this.#timeOldestCall();
    }
  }

  /** QEMU runs one command at a time, so the time of a call begins when the calls before it have ended. */
  #timeOldestCall(): void {
    clearTimeout(this.#timer);
    const [oldest] = this.#pending.values();
    if (oldest) this.#timer = setTimeout(() => this.close(), oldest.timeoutMs);
  }

  async status(): Promise<string> {
    return (await this.call<{ status: string }>('query-status')).status;
  }

  /** Checks again at each event, and every second. */
  async until<T>(check: () => Promise<T | false>): Promise<T> {
    for (;;) {
      const seen = this.#events;
      const result = await check();
      if (result !== false) return result;
      await this.#changes.within(JOB_POLL_MS, () => this.#events > seen);
    }
  }

  /** Waits for a job, and dismisses it. A mirror pivots once it is in sync. */
  async finishJob(id: string, timeoutMs?: number): Promise<void> {
    let isCompleting = false;
    const { error } = await this.until<Partial<QemuJob>>(async () => {
      const job = await this.#job(id, timeoutMs);
      if (job === undefined)
        throw new DrvsError('StateConflict', msg`QEMU reports: ${msg`the job was cancelled`}`);
      if (job.status === 'ready' && !isCompleting) await this.call('job-complete', { id });
      isCompleting ||= job.status === 'ready';
      return job.status === 'concluded' && job;
    });
    await this.call('job-dismiss', { id });
    if (error !== undefined) throw new DrvsError('StateConflict', msg`QEMU reports: ${error}`);
  }

  /** Ends a job in any state, if there is one. QEMU refuses each step that does not suit the state. */
  async removeJob(id: string): Promise<void> {
    await this.until(async () => {
      await Promise.allSettled([this.call('job-cancel', { id }), this.call('job-dismiss', { id })]);
      return (await this.#job(id)) === undefined;
    });
  }

  /** @returns those of the block nodes that are in use, and so remain */
  async removeNodes(...names: string[]): Promise<string[]> {
    await Promise.allSettled(names.map((name) => this.call('blockdev-del', { 'node-name': name })));
    const nodes = await this.call<{ 'node-name': string }[]>('query-named-block-nodes', { flat: true });
    return names.filter((name) => nodes.some((node) => node['node-name'] === name));
  }

  async #job(id: string, timeoutMs?: number): Promise<QemuJob | undefined> {
    return (await this.call<QemuJob[]>('query-jobs', {}, timeoutMs)).find((job) => job.id === id);
  }

  #receive(line: string): void {
    try {
      const { id, event, error, return: result } = JSON.parse(line);
      if (event) this.#notify(event);
      else if (error)
        this.#pending.get(id)?.reject(new DrvsError('StateConflict', msg`QEMU reports: ${error.desc}`));
      else this.#pending.get(id)?.resolve(result);
    } catch {
      // The last line of a connection that broke.
      this.close();
    }
  }

  #notify(event: string): void {
    this.#events++;
    this.#changes.notify();
    this.onEvent(event);
  }
}

const notResponding = (): DrvsError => new DrvsError('StateConflict', 'QEMU does not respond');
