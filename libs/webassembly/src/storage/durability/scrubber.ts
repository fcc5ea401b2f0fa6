import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type RpcPeer, withBody } from '@drvs/contracts';
import { OK } from '@drvs/drvmm-core';
import { SerialQueue } from '@drvs/drvmm-core/async';
import type { Storage } from '../storage.js';
import { readPage } from '../vfs/checksums.js';
import { hostFiles } from '../vfs/host-files.js';
import { dataPath, type HostFileStore } from '../vfs/host-store.js';
import { PAGE_BYTES } from '../vfs/page-cache.js';
import { checksumOf } from '../vfs/page-checksums.js';
import { ask, emitEvent, handle, nodeNameOf, peersOf, type StorageHost, type StorageParams } from './host.js';

/** A scrub is followed by a rest of 200 times its length, within these bounds. */
const MIN_REST_MS = 30_000;
const MAX_REST_MS = 86_400_000;
const REST_RATIO = 200;
/** Pages read at once, and the pause after them in the background: 50 MiB/s at most. */
const PART_PAGES = 32;
const PAUSE_MS = 10;
/** Reads of a page that could not be repaired fail at once for so long. */
const RETRY_AFTER_MS = 5_000;
/** Damaged files that get an event each and are named in the state. Finding a name takes a walk of the tree. */
const MAX_NAMED_FILES = 20;
const NAMES_SHOWN = 3;

interface DamagedFile {
  readonly path: string | null;
  /** Pages that are still damaged, and when their repair last failed; null: it is to be tried. */
  readonly pages: Map<number, number | null>;
  isReported: boolean;
}

/**
 * Verifies the copy that is open here, primary or replica, and repairs its pages. A page is taken from wherever one has
 * the right checksum: the cache, or any copy on any node, however old. So a repair needs no agreement on who is current.
 */
export class Scrubber {
  readonly #damage = new WeakMap<HostFileStore, Map<number, DamagedFile>>();
  readonly #repairs = new SerialQueue();
  #timer: NodeJS.Timeout | null = null;
  #isClosed = false;
  /** Counts reads that have met damage which may yet be repaired. */
  #hits = 0;
  #wasHit = false;

  constructor(
    private readonly host: StorageHost,
    private readonly minRestMs = MIN_REST_MS,
  ) {
    this.#schedule(0);
  }

  get #storage(): Storage | null {
    return this.#isClosed ? null : (this.host.primary() ?? this.host.replica());
  }

  /** Names the files that cannot be read. */
  get trouble(): string | null {
    const files = this.#storage?.files;
    const damage = files && this.#damage.get(files);
    if (!files || !damage?.size) return null;
    for (const [content, { pages, isReported }] of [...damage].slice(0, MAX_NAMED_FILES)) {
      if (!isReported) continue;
      // The file may have been removed or overwritten since.
      for (const index of pages.keys()) {
        if (!isHealthy(files, content, index)) break;
        pages.delete(index);
      }
      if (pages.size === 0) damage.delete(content);
    }
    const reported = [...damage.values()].filter(({ isReported }) => isReported);
    if (reported.length === 0) return null;
    const names = reported.flatMap(({ path }) => path ?? []).slice(0, NAMES_SHOWN);
    if (reported.length > names.length)
      names.push(`${reported.length - names.length} more (fsck lists them)`);
    return `files are damaged on disk (checksum mismatch): ${names.join(', ')}`;
  }

  /** Damage that reads of this storage meet is repaired from now on. */
  watch(storage: Storage): Storage {
    this.#damage.set(storage.files, new Map());
    storage.files.onDamage = (content, index) => {
      const failedAt = this.#damage.get(storage.files)!.get(content)?.pages.get(index) ?? null;
      if (failedAt !== null && performance.now() - failedAt < RETRY_AFTER_MS) return;
      this.#hits++;
      this.#wasHit = true;
      this.#found(storage, content, index);
    };
    return storage;
  }

  /** After a call has failed with EIO. @returns when to try it again; null: that would not help */
  takeRepair(): Promise<void> | null {
    const wasHit = this.#wasHit;
    this.#wasHit = false;
    return wasHit ? this.#repairs.settled() : null;
  }

  /** Does the work again after damage that it has met was repaired, or found beyond repair. */
  async retrying<T>(work: () => T | Promise<T>): Promise<T> {
    for (;;) {
      const hits = this.#hits;
      try {
        return await work();
      } catch (error) {
        if (DrvsError.from(error).code !== 'StorageDamaged' || hits === this.#hits || this.#isClosed)
          throw error;
        await this.#repairs.settled();
      }
    }
  }

  serve(rpc: RpcPeer): void {
    handle(rpc, 'storage.page', (wanted) =>
      withBody({}, this.#findOnDisk(wanted) ?? this.#findInStore(wanted) ?? new Uint8Array(0)),
    );
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  /** Verifies the journal and all data, and repairs what it can. @throws the host's error */
  async scrub(pauseMs = 0): Promise<void> {
    const storage = this.#storage;
    if (storage === null || this.host.isPacking()) return;
    const { files } = storage;
    if (files.scrubJournal())
      this.#emitEvent('storage.repaired', 'vfs/metadata', 'and has been rewritten from memory');
    let count = 0;
    for (const content of files.checksums.contents()) {
      for (let index = 0; index * PAGE_BYTES < files.checksums.of(content).size; index++) {
        if (!isHealthy(files, content, index)) this.#found(storage, content, index);
        if (++count % PART_PAGES !== 0) continue;
        await (pauseMs > 0 ? sleep(pauseMs) : new Promise(setImmediate));
        if (this.#storage?.files !== files) return;
      }
    }
    await this.#repairs.settled();
    if (this.#storage?.files === files && this.trouble === null) this.host.record.discardFormer();
  }

  #schedule(tookMs: number): void {
    const run = async () => {
      const began = performance.now();
      await this.scrub(PAUSE_MS).catch((error: unknown) => console.error('the scrub failed:', error));
      if (!this.#isClosed) this.#schedule(performance.now() - began);
    };
    // In proportion to the least rest, so that one setting speeds up both.
    const restMs = this.minRestMs * Math.max(1, (tookMs * REST_RATIO) / MIN_REST_MS);
    this.#timer = setTimeout(run, Math.min(MAX_REST_MS, restMs)).unref();
  }

  #found(storage: Storage, content: number, index: number): void {
    const damage = this.#damage.get(storage.files)!;
    const file = damage.getOrInsertComputed(content, () => ({
      path: damage.size < MAX_NAMED_FILES ? storage.pathOf(content) : null,
      pages: new Map(),
      isReported: false,
    }));
    if (file.pages.get(index) === null) return;
    file.pages.set(index, null);
    void this.#repairs.run(async () => {
      const isRepaired = await this.#repair(storage.files, content, index).catch((error: unknown) => {
        console.error(`${dataPath(content)} cannot be repaired:`, error);
        return false;
      });
      if (isRepaired) file.pages.delete(index);
      else file.pages.set(index, performance.now());
      if (this.#storage?.files !== storage.files) return;
      if (file.pages.size === 0) {
        damage.delete(content);
        this.#emitEvent('storage.repaired', file.path, 'and has been repaired from another copy');
      } else if (!isRepaired && !file.isReported) {
        file.isReported = true;
        this.#emitEvent(
          'storage.damaged',
          file.path,
          `at byte ${index * PAGE_BYTES}, and no node has a good copy: restore it from a backup, or remove it`,
        );
      }
    });
  }

  async #repair(files: HostFileStore, content: number, index: number): Promise<boolean> {
    const isOpen = () => this.#storage?.files === files;
    for (const peer of [null, ...peersOf(this.host.spec())]) {
      if (!isOpen()) return false;
      if (isHealthy(files, content, index)) return true;
      const expected = files.checksums.of(content).expected(index);
      if (expected === null) return false;
      const page =
        peer === null
          ? (this.#findOnDisk({ content, index, ...expected }) ?? files.cachedPage(content, index)?.bytes)
          : (await ask(this.host.control(peer), 'storage.page', { content, index, ...expected }))?.body;
      // A disk that does not keep the page has not been repaired.
      if (page !== undefined && isOpen() && files.repair(content, index, page))
        return isHealthy(files, content, index);
    }
    return false;
  }

  #findOnDisk({ content, index, sum, length }: StorageParams<'storage.page'>): Uint8Array | null {
    for (const folder of this.host.record.copies()) {
      const page = readPage(hostFiles, join(folder, dataPath(content)), index);
      if (page !== null && checksumOf(page, length) === sum) return page;
    }
    return null;
  }

  /** A page may still be in the cache, or be shared with a snapshot here. */
  #findInStore({ content, index, sum, length }: StorageParams<'storage.page'>): Uint8Array | null {
    const page = new Uint8Array(PAGE_BYTES);
    const isRead = this.#storage?.files.read(content, index * PAGE_BYTES, page) === OK;
    return isRead && checksumOf(page, length) === sum ? page : null;
  }

  #emitEvent(kind: 'storage.damaged' | 'storage.repaired', path: string | null, outcome: string): void {
    if (path === null) return;
    const spec = this.host.spec();
    const text = `${path} of ${spec.drvmName} was found damaged on ${nodeNameOf(spec, spec.index)} ${outcome}`;
    emitEvent(this.host, { kind, text, data: { path } });
  }
}

/** A page whose write has failed differs from its checksum until it is written again. */
const isHealthy = (files: HostFileStore, content: number, index: number): boolean =>
  files.checksums.verified(content, index) !== null ||
  (files.status() !== OK && files.cachedPage(content, index)?.isDirty === true);
