/**
 * A supervisor's way to its pool. Work runs in three queues, one at a time each, so a hung mount holds at most three of
 * libuv's four threads. A child process probes the pool; while that hangs, all work is refused.
 */

import { dirname } from 'node:path';
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { poolHangs, unlessHung } from '../../host/pool/pool-command.js';
import { PoolShell, type ScriptResult } from './pool-shell.js';

const PROBE_EVERY_MS = 3_000;
/** For work that is stuck although the probe passes, as when only a data server is gone. */
const STALL_MS = 120_000;
const FULL_BELOW_BYTES = 1_048_576;
/** This process's mount namespace is a copy from its start, and never gets a pool that was mounted later. */
const NEEDS_NEW_MOUNT = /No such file or directory|Transport endpoint is not connected/;
const PROBE = `stat -f -c '%a %S' "$1/home"`;

/** The user's files must not delay the supervisor's own state, and a slow sync of that must not delay the disk guard. */
export type Queue = 'files' | 'state' | 'space';

export class PoolAccess {
  readonly pool: string;
  /** By the latest probe. */
  isFull = false;
  readonly #queues = { files: new SerialQueue(), state: new SerialQueue(), space: new SerialQueue() };
  readonly #busySince = new Map<Queue, number>();
  readonly #waiting = new Set<{ queue: Queue | null; refuse: (error: DrvsError) => void }>();
  readonly #timer = setInterval(() => void this.#watch(), PROBE_EVERY_MS).unref();
  readonly shell = new PoolShell();
  #isProbing = false;
  #isHung = false;
  #problem: Localizable | null = null;

  /** @param onGone called when only a new process can reach the folder */
  constructor(
    private readonly folder: string,
    private onGone?: (reason: string) => void,
  ) {
    this.pool = dirname(dirname(folder));
    // Nothing is written before the folder was seen.
    const firstProbe = this.#watch();
    for (const queue of Object.values(this.#queues)) void queue.run(() => firstProbe);
  }

  get trouble(): Localizable | null {
    const isStuck = this.#isStuck('files') || this.#isStuck('state');
    return isStuck ? poolHangs(this.pool).texts.message : this.#problem;
  }

  requireResponsive(queue: Queue | null = null): void {
    if (this.#isStuck(queue)) throw poolHangs(this.pool);
  }

  /** Work that was refused while it waited never starts. Work that had started may still complete. */
  async run<T>(queue: Queue, work: () => Promise<T>): Promise<T> {
    this.requireResponsive(queue);
    let isRefused = false;
    const turn = this.#queues[queue].run(async () => {
      if (isRefused) throw poolHangs(this.pool);
      this.#busySince.set(queue, performance.now());
      try {
        return await work();
      } finally {
        this.#busySince.delete(queue);
      }
    });
    return this.#wait(queue, turn).finally(() => {
      isRefused = true;
    });
  }

  /** Never refused: it runs when the pool is back. For closing what earlier work has left open. */
  cleanUp(work: () => Promise<unknown>): void {
    this.#queues.files.run(work).catch(() => {});
  }

  /** For long work, which needs no thread of ours. */
  async command(script: string, ...args: string[]): Promise<ScriptResult> {
    this.requireResponsive();
    return this.#wait(null, this.shell.run(script, ...args));
  }

  /** @throws DrvsError with the script's first error */
  async require(what: string, script: string, ...args: string[]): Promise<void> {
    const { code, line } = await this.command(script, ...args);
    if (code !== 0) throw new DrvsError('StateConflict', msg`${what}: ${line}`);
  }

  close(): void {
    clearInterval(this.#timer);
    this.shell.close();
    this.onGone = undefined;
  }

  #wait<T>(queue: Queue | null, work: Promise<T>): Promise<T> {
    return new Promise((resolve, refuse) => {
      const waiter = { queue, refuse };
      this.#waiting.add(waiter);
      work.then(resolve, refuse).finally(() => this.#waiting.delete(waiter));
    });
  }

  #isStuck(queue: Queue | null): boolean {
    const since = queue && this.#busySince.get(queue);
    return this.#isHung || (typeof since === 'number' && performance.now() - since > STALL_MS);
  }

  async #watch(): Promise<void> {
    this.#refuseStuck();
    if (this.#isProbing) return;
    this.#isProbing = true;
    const probe = this.shell.run(PROBE, this.folder).then((result) => {
      this.#isProbing = false;
      this.#isHung = false;
      this.#problem = this.#problemOf(result);
      if (NEEDS_NEW_MOUNT.test(result.line)) this.onGone?.(String(this.#problem));
    });
    unlessHung(this.pool, probe).catch(() => {
      this.#isHung = true;
      this.#refuseStuck();
    });
    await probe;
  }

  #refuseStuck(): void {
    for (const { queue, refuse } of this.#waiting) if (this.#isStuck(queue)) refuse(poolHangs(this.pool));
  }

  #problemOf({ code, line }: ScriptResult): Localizable | null {
    if (code === null) return this.#problem;
    if (code !== 0) return msg`the storage pool ${this.pool} cannot be read (${line.split(': ').at(-1)})`;
    const [blocks = 0, blockBytes = 0] = line.split(' ').map(Number);
    this.isFull = blocks * blockBytes < FULL_BELOW_BYTES;
    return this.isFull ? msg`the storage pool ${this.pool} is full` : null;
  }
}
