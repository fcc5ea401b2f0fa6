import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RpcPeer } from '@drvs/contracts';
import type { Endpoint } from '@drvs/drvmm-core';
import { z } from 'zod';
import type { Lessor } from '../../storage/vfs/lease.js';
import { CachedCalls } from './cached-calls.js';
import { ClientCache } from './client-cache.js';
import { FileLeases } from './file-leases.js';

/** From the primary, over the control lane. The reply says that the node reads its copy of the file no more. */
const RECALL = 'cache.recall';
const Recall = z.object({ inode: z.int() });
/** The primary waits so much beyond the end of a lease: timers may fire early, and clocks differ in rate. */
const MARGIN_MS = 10;

export interface FileCachingHost {
  readonly index: number;
  isPrimary(): boolean;
  locate(endpoint: Endpoint): number | undefined;
  control(peer: number): RpcPeer | undefined;
  /** What was held back during recalls may leave. */
  recalled(): void;
}

/** The shell around both sides of the client caches: this node's cache, and the leases that it grants while it is the primary. */
export class FileCaching implements Lessor {
  readonly calls: CachedCalls;
  readonly #host: FileCachingHost;
  readonly #cache = new ClientCache(() => performance.now());
  readonly #leases: FileLeases;
  readonly #waiting: (() => void)[] = [];

  constructor(host: FileCachingHost) {
    this.#host = host;
    this.calls = new CachedCalls(this.#cache, host.isPrimary);
    this.#leases = new FileLeases(
      {
        nowMs: this.#cache.nowMs,
        recall: (node, inode, withinMs, done) => {
          const isOver = sleep(withinMs + MARGIN_MS);
          const notice = host.control(node)?.call(RECALL, { inode }) ?? isOver;
          void Promise.race([isOver, notice.catch(() => isOver)]).then(done);
        },
        recalled: () => {
          for (const resolve of this.#waiting.splice(0)) resolve();
          host.recalled();
        },
      },
      randomInt(2 ** 47),
    );
  }

  get isRecalling(): boolean {
    return this.#leases.isRecalling;
  }

  grant(reader: Endpoint, inode: number): number {
    const { index, isPrimary, locate } = this.#host;
    const node = isPrimary() ? locate(reader) : undefined;
    return node === undefined || node === index ? 0 : this.#leases.grant(node, inode);
  }

  changed(inode: number): void {
    this.#leases.changed(inode);
  }

  /** Resolves when no node reads what has been overwritten by now. */
  async coherent(): Promise<void> {
    if (this.isRecalling) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /** Resolves when no node has a lease. Servers must be paused. */
  recallAll(): Promise<void> {
    this.#leases.recallAll();
    return this.coherent();
  }

  serve(rpc: RpcPeer): void {
    rpc.handle(RECALL, (params) => {
      this.#cache.recall(Recall.parse(params).inode);
      return {};
    });
  }
}
