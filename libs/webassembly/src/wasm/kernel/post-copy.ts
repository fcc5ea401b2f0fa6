import { DrvsError, msg } from '@drvs/contracts';
import { PAGE_BYTES } from '../../loader/shared-memory.js';
import { PART_PAGES } from './machine-state.js';
import { type GuestProcess, Wait } from './process.js';
import { MAX_GLOBALS } from './vcpu/mailbox.js';
import { PageTable } from './vcpu/page-table.js';
import { VcpuThread } from './vcpu/thread.js';

/**
 * Post-copy (Hines and Gopalan, 2009) at the target: the process computes while its memory arrives, on a thread of its
 * own, by code that checks each access (`loader/page-checks.ts`) and waits for pages that are missing.
 *
 * Its first system call waits for the commit, which comes when all pages are there. So nobody sees anything of the head
 * start before that, and a migration that fails goes on from the frozen copy at the source, as any other.
 */
export class PostCopy {
  /** The thread has its code. @throws DrvsError MigrationFailed */
  readonly ready: Promise<void>;
  /** The page that the process waits for. */
  wanted: number | null = null;
  /** Set when the thread has failed: the process must not be committed. */
  failure: DrvsError | null = null;
  readonly #table = new PageTable();
  readonly #thread: VcpuThread;
  readonly #settle: () => void;
  #computedMs = 0;
  /** Since when it computes; null: it waits. */
  #since: number | null = null;
  #whenOver: (() => void) | null = null;

  /** `process` has shared memory. */
  constructor(private readonly process: GuestProcess) {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.ready = promise;
    this.#settle = resolve;
    this.#thread = new VcpuThread(
      {
        idle: resolve,
        called: (_process, isGrowth) => {
          if (isGrowth || this.#whenOver !== null) this.#thread.reply();
          else this.#stand();
        },
        faulted: (page) => {
          this.#stand();
          this.wanted = page;
          this.#goOnIfThere();
        },
        returned: () => {
          this.#stand();
          this.#whenOver?.();
        },
        failed: (cause) => {
          this.failure = new DrvsError(
            'MigrationFailed',
            msg`post-copy has failed at the target: ${cause.message}`,
            {
              hint: 'The process stays where it was. Migrate it with pre-copy.',
              cause,
            },
          );
          reject(this.failure);
        },
      },
      { bytes: process.module.bytes, pageTable: this.#table.memory },
    );
  }

  /** For how long the process has run here without waiting. */
  get computedMs(): number {
    return this.#computedMs + (this.#since === null ? 0 : performance.now() - this.#since);
  }

  /**
   * The record has come. A process that waits for something has nothing to gain.
   * @param missingParts those that are still to come, by their numbers; by default all
   */
  begin(missingParts?: readonly number[]): void {
    const { process } = this;
    const mayRun =
      process.isSuspended && process.wait === Wait.turn && !process.isStopped && process.signals.due === 0;
    if (!mayRun || !this.#thread.isIdle || process.module.meta.globals.length > MAX_GLOBALS) return;
    if (missingParts === undefined) this.#table.expect(0, process.memoryBytes / PAGE_BYTES);
    for (const part of missingParts ?? []) this.#table.expect(part * PART_PAGES, (part + 1) * PART_PAGES);
    this.#since = performance.now();
    this.#thread.run(process, Number.POSITIVE_INFINITY);
  }

  /** The PART_PAGES pages from that one on are in the memory. */
  arrived(firstPage: number): void {
    for (let page = firstPage; page < firstPage + PART_PAGES; page++) this.#table.arrived(page);
    this.#goOnIfThere();
  }

  /** After the commit, while the process is still on the thread: `whenOver` is called when it is the kernel's. */
  finish(whenOver: () => void): void {
    this.#whenOver = whenOver;
    this.#thread.recall();
    this.#thread.reply();
  }

  close(): void {
    this.#settle();
    this.#thread.close();
  }

  #stand(): void {
    this.#computedMs = this.computedMs;
    this.#since = null;
  }

  #goOnIfThere(): void {
    if (this.wanted === null || this.#table.isMissing(this.wanted)) return;
    this.wanted = null;
    this.#since = performance.now();
    this.#thread.reply();
  }
}
