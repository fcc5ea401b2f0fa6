/**
 * VFS's storage in the container's data folder:
 *
 *   vfs/metadata         the journal (journal.ts)
 *   vfs/data/xx/number   the contents of one file each; hexadecimal, xx the last two digits (data-files.ts)
 *   vfs/sums/number      their checksums (checksums.ts)
 *
 * Writes are buffered (buffered-files.ts) and flushed every FLUSH_MS, when many pages are dirty, on sync and on close. This
 * file keeps the order that makes a crash harmless: first data, then the journal records that depend on it; data that those
 * records release is removed once they are durable. After `kill -9` the journal is a prefix of the history, every file has
 * the bytes that its size claims, and leftovers are swept at the next start. After a power loss it is a prefix that
 * includes all that was synced; unsynced files may lack bytes.
 *
 * When the host's disk is full, dirty pages are kept, further writes fail with ENOSPC, and each flush retries.
 */
import { dirname, join } from 'node:path';
import { type DiskCounters, DrvsError, msg } from '@drvs/contracts';
import { EIO, ENOSPC, OK } from '../../abi/statuses.js';
import { BufferedFiles } from './buffered-files.js';
import { dataPath, type FileChanges } from './data-files.js';
import { DiskHealth, HOST_MARGIN_BYTES } from './disk-health.js';
import { type HostFiles, hostFiles } from './host-files.js';
import { JOURNAL_BUFFER_BYTES, Journal } from './journal.js';
import type { MetadataRecord, Stamp } from './metadata-record.js';
import { pageRecords } from './overlays.js';
import { PAGE_BYTES } from './page-cache.js';
import type { BackingStore, MetadataSource } from './store.js';
import { NO_FILE, SyncQueue, type SyncRequest } from './sync-queue.js';

export { dataPath, type FileChanges, HOST_MARGIN_BYTES, NO_FILE };

const FLUSH_MS = 200;
/** The journal is synced this long after data was released at the latest, so that the data can be removed. */
const REMOVE_WITHIN_MS = 5_000;
/** libuv's pool has four threads. */
const MAX_PARALLEL_SYNCS = 3;
/** On a fast disk, a sync of this many pages blocks: the thread pool would double its time. */
const MAX_INLINE_SYNC_PAGES = 4;

export interface HostStoreOptions {
  dataFolder: string;
  /** Called when a flush fails, and with null when one succeeds again. */
  onTrouble?: (trouble: string | null) => void;
  /** Counts reads and writes of host files. */
  counters?: DiskCounters;
  host?: HostFiles;
}

export class HostFileStore extends BufferedFiles implements BackingStore {
  readonly checksums = this.data.checksums;
  /** What a sync that begins now must also wait for, if anything. */
  syncBarrier: () => Promise<void> | null = () => null;
  readonly #journal: Journal;
  readonly #syncs = new SyncQueue(
    (round, isDiskFast) => (isDiskFast ? this.#syncInline(round) : null) ?? this.#syncRound(round),
  );
  #stamp: Stamp | null = null;
  /** Released data whose record is not written yet. */
  #discarded: number[] = [];
  /** Released data whose record is written, but not durable yet. */
  #released: number[] = [];
  #releasedAt = 0;
  /** The journal has unsynced records other than timestamps. */
  #isJournalDue = false;
  #hasRecords = false;
  #source: MetadataSource | null = null;
  #timer: NodeJS.Timeout | null = null;

  constructor({ dataFolder, onTrouble, counters, host = hostFiles }: HostStoreOptions) {
    counters ??= { readBytes: 0, writtenBytes: 0, operations: 0 };
    super(dataFolder, host, new DiskHealth(onTrouble), counters);
    this.#journal = new Journal(join(dataFolder, 'vfs', 'metadata'), host);
  }

  load(source: MetadataSource): void {
    this.#source = source;
    try {
      this.#journal.open((record) => {
        if (record.kind === 'stamp') this.#stamp = record;
        else if (!this.overlays.apply(record)) source.apply(record);
      });
      const { needed: contents, dropped } = this.overlays.settle(source.contents());
      // Their numbers may be reused.
      for (const content of dropped) this.append({ kind: 'overlay', content, base: 0, visible: 0 });
      this.checksums.load(contents);
      this.data.sweep(contents);
    } catch (error) {
      this.#journal.close();
      if (error instanceof DrvsError) throw error;
      throw new DrvsError(
        'StateConflict',
        msg`the files of the DRVM cannot be read: ${(error as Error).message}`,
        {
          hint: 'Check the owner and permissions of the data folder, and the disk.',
          cause: error,
        },
      );
    }
    this.#measureFree();
    this.#timer = setInterval(() => this.tick(), FLUSH_MS);
    this.#timer.unref();
  }

  /** Periodic background work. */
  tick(): void {
    this.#measureFree();
    if (this.#journal.markSynced()) this.#hasRecords = true;
    this.flush();
    void this.syncDeferred();
    this.#removeInTime();
    this.#merge();
    void this.storeChecksums();
  }

  /** Null if the files are new, or were written by a release without stamps. */
  get stamp(): Stamp | null {
    return this.#stamp;
  }

  /** To be followed by a sync. */
  setStamp(stamp: Stamp): void {
    // Changed sizes must precede it in the journal.
    this.flush();
    this.#stamp = stamp;
    this.#record({ ...stamp, kind: 'stamp' });
  }

  /** Makes the journal durable; on a replica, with the next `syncDeferred`. */
  syncJournal(): Promise<number> {
    return this.#syncs.syncJournal();
  }

  syncJournalSoon(): void {
    void this.syncJournal();
  }

  storedBytes(inode: number): number {
    return Math.max(this.checksums.of(inode).size, this.overlays.get(inode)?.visible ?? 0);
  }

  sharedBytes(inode: number): number {
    return this.overlays.seenOf(inode);
  }

  append(record: MetadataRecord): void {
    this.changeCount++;
    this.#record(record);
  }

  #record(record: MetadataRecord): void {
    this.#hasRecords = true;
    this.#isJournalDue = true;
    this.#journal.append(record);
    if (this.#journal.pendingBytes > JOURNAL_BUFFER_BYTES && this.health.status === OK) this.flush();
  }

  truncate(inode: number, size: number): number {
    const file = this.file(inode);
    const overlay = this.overlays.get(inode);
    if (overlay !== undefined && overlay.visible > size) {
      overlay.visible = size;
      this.append({ kind: 'overlay', content: inode, base: overlay.base, visible: size });
    }
    this.truncateCached(file, size);
    if (!this.data.measure(file)) return EIO;
    if (file.hostSize <= size && this.checksums.of(inode).size <= size) return OK;
    // The record is made durable first: a crash in between leaves bytes beyond the size, which the next start removes.
    // In the other order the file would keep its size and read as zeros.
    const status = this.flush();
    if (status !== OK) return status;
    try {
      this.#journal.sync();
      const last = Math.ceil(size / PAGE_BYTES) - 1;
      const isOwn = overlay?.own.has(last) ?? true;
      this.data.truncate(file, size, isOwn ? file.pages.get(last)?.bytes : undefined);
      return OK;
    } catch (error) {
      return this.health.failed(error);
    }
  }

  discard(inode: number): void {
    this.dropCached(inode);
    if (this.overlays.keeps(inode)) return;
    this.data.unsynced.delete(inode);
    this.#discarded.push(inode);
    this.#hasRecords = true;
    this.#removeOverlay(inode);
  }

  share(content: number, base: number, size: number): void {
    this.overlays.set(content, base, size);
    this.append({ kind: 'overlay', content, base, visible: size });
  }

  #merge(): void {
    if (this.health.status !== OK || this.health.freeBytes < 2 * HOST_MARGIN_BYTES) return;
    // The last round of a folder copy needs files that do not change.
    if (this.data.changes !== null) return;
    const content = this.mergeStep();
    if (content === null) return;
    this.#record({ kind: 'overlay', content, base: 0, visible: 0 });
    this.#removeOverlay(content);
  }

  #removeOverlay(content: number): void {
    const base = this.overlays.remove(content);
    if (base !== null) this.discard(base);
  }

  sync(inode: number | null): number {
    const status = this.flush();
    if (status !== OK) return status;
    try {
      for (const each of inode === null ? [...this.data.unsynced] : this.overlays.chain(inode)) {
        if (!this.data.unsynced.has(each)) continue;
        this.data.sync(each);
        this.data.unsynced.delete(each);
      }
      for (const folder of this.data.unsyncedFolders) {
        this.host.syncFolder(folder);
        this.data.unsyncedFolders.delete(folder);
      }
      this.#journal.sync();
      this.#removeReleased();
      return OK;
    } catch (error) {
      return this.health.failed(error);
    }
  }

  syncLater(inode: number | null, isDataOnly: boolean, done: (status: number) => void): void {
    this.changeCount++;
    const barrier = this.syncBarrier();
    if (barrier === null) this.#syncs.request({ inode, isDataOnly, done });
    else this.#syncs.request({ inode, isDataOnly, done: (status) => void barrier.then(() => done(status)) });
  }

  deferSyncs(): void {
    this.#syncs.defer();
  }

  catchUp(): Promise<void> {
    return this.#syncs.catchUp();
  }

  syncDeferred(): Promise<boolean> | null {
    return this.#syncs.syncDeferred();
  }

  /** Syncs a few overwritten pages of one file. @returns null if the round needs more than that */
  #syncInline(round: readonly SyncRequest[]): number | null {
    const { inode, isDataOnly } = round[0]!;
    if (round.length > 1 || inode === null || !isDataOnly) return null;
    if (this.#isJournalDue || this.#source!.hasNewSize() || this.data.unsyncedFolders.size > 0) return null;
    if (this.health.status !== OK || this.data.unsynced.has(inode) || this.overlays.get(inode) !== undefined)
      return null;
    const file = this.file(inode);
    if (file.hostSize <= 0 || file.dirty.size > MAX_INLINE_SYNC_PAGES) return null;
    try {
      this.data.willWrite([file]);
      this.writeBack(file);
      this.data.sync(inode);
      this.data.unsynced.delete(inode);
      return OK;
    } catch (error) {
      return this.health.failed(error);
    }
  }

  /** Syncs by path, because cached descriptors may be closed meanwhile. */
  async #syncRound(round: readonly SyncRequest[]): Promise<number> {
    const status = this.flush();
    if (status !== OK) return status;
    const isAll = round.some(({ inode }) => inode === null);
    const wanted = new Set(
      round.flatMap(({ inode }) => (inode === null ? [] : [...this.overlays.chain(inode)])),
    );
    const files = [...this.data.unsynced].filter((inode) => isAll || wanted.has(inode));
    const folders = [...this.data.unsyncedFolders];
    const withJournal = this.#isJournalDue || round.some(({ isDataOnly }) => !isDataOnly);
    const released = withJournal ? this.#released : [];
    if (withJournal) this.#released = [];
    this.#isJournalDue = false;
    for (const inode of files) this.data.unsynced.delete(inode);
    this.data.unsyncedFolders.clear();
    try {
      // The journal and the data that it depends on, in parallel: the requests complete when both are durable.
      const syncs = withJournal ? [() => this.#journal.syncLater()] : [];
      for (const path of [...files.map((inode) => this.data.path(inode)), ...folders])
        syncs.push(() => this.host.syncLater(path));
      for (let first = 0; first < syncs.length; first += MAX_PARALLEL_SYNCS)
        await Promise.all(syncs.slice(first, first + MAX_PARALLEL_SYNCS).map((sync) => sync()));
      for (const inode of files) this.checksums.synced(inode);
      if (!this.#syncs.isClosed) this.data.remove(released);
      return OK;
    } catch (error) {
      this.#isJournalDue = true;
      this.#released.push(...released);
      for (const inode of files) this.data.unsynced.add(inode);
      for (const folder of folders) this.data.unsyncedFolders.add(folder);
      return this.health.failed(error);
    }
  }

  noteChanges(changes: FileChanges | null): void {
    this.data.changes = changes;
  }

  status(): number {
    if (this.health.status !== OK) return this.health.status;
    return this.health.freeBytes < HOST_MARGIN_BYTES ? ENOSPC : OK;
  }

  flush(): number {
    let failure: unknown = null;
    try {
      this.data.willWrite(this.dirtyFiles);
      for (const file of this.dirtyFiles) this.writeBack(file);
      if (this.overlays.size > 0) this.#recordPages();
    } catch (error) {
      // A full disk must not prevent the removal of files, so the journal is still written if some are pending.
      if (this.#discarded.length === 0) return this.health.failed(error);
      failure = error;
    }
    try {
      if (failure === null) {
        const hasNewSize = this.#source!.takeAttributes((record) => {
          this.#hasRecords = true;
          this.#journal.append(record);
        });
        if (hasNewSize) this.#isJournalDue = true;
      }
      if (this.#hasRecords) {
        const { pendingBytes } = this.#journal;
        this.#journal.write();
        this.counters.writtenBytes += pendingBytes;
        this.counters.operations++;
        this.#hasRecords = false;
        if (this.#released.length === 0) this.#releasedAt = performance.now();
        for (const inode of this.#discarded) this.#released.push(inode);
        this.#discarded = [];
        if (failure === null) this.#compact();
        else {
          this.#journal.sync();
          this.#removeReleased();
        }
      }
    } catch (error) {
      return this.health.failed(error);
    }
    if (failure !== null) return this.health.failed(failure);
    this.health.flushed();
    return OK;
  }

  /**
   * Records the pages that overlays have newly written. They are made durable first: otherwise a power loss could leave
   * neither the new page nor the reference to the base.
   */
  #recordPages(): void {
    for (const [content, { fresh }] of this.overlays.values()) {
      if (fresh.size === 0) continue;
      this.data.sync(content);
      // Only this file's folders: many others may be unsynced, and this blocks.
      for (const folder of [dirname(this.data.path(content)), this.data.folder]) this.host.syncFolder(folder);
      for (const record of pageRecords(content, fresh)) this.#journal.append(record);
      this.#hasRecords = true;
      this.#isJournalDue = true;
      fresh.clear();
    }
  }

  /** The complete state, for compaction. */
  *#records(): Generator<MetadataRecord> {
    yield* this.overlays.records();
    yield* this.#source!.records();
    if (this.#stamp !== null) yield { ...this.#stamp, kind: 'stamp' };
  }

  /** The journal stays valid without compaction, so a failure is only reported. */
  #compact(): void {
    if (!this.#journal.isWorthCompacting) return;
    try {
      this.#journal.compact(this.#records());
      this.#removeReleased();
    } catch (error) {
      this.#journal.postponeCompaction();
      this.health.report(`compacting the journal: ${(error as Error).message}`);
    }
  }

  close(): void {
    const status = this.flush();
    if (status === OK) {
      this.#journal.sync();
      this.#removeReleased();
      try {
        this.scrubJournal();
        if (this.#journal.markSynced()) this.#journal.write();
        this.checksums.storeAll();
      } catch (error) {
        // The files are stored; the next start computes their checksums.
        this.health.failed(error);
      }
    }
    this.abandon();
    if (status === OK) return;
    throw new DrvsError(
      'InsufficientResources',
      msg`${this.cache.dirtyPages * PAGE_BYTES} bytes of files could not be stored in ${this.data.folder}: ${this.health.problem}`,
      { hint: 'Free disk space on this node before the DRVM is stopped.' },
    );
  }

  /** Closes the files; unwritten data is lost. */
  abandon(): void {
    if (this.#timer) clearInterval(this.#timer);
    this.#timer = null;
    this.#syncs.close();
    this.data.close();
    this.#journal.close();
  }

  /** Stores the checksums of files that have not changed for `idleMs`. */
  storeChecksums(idleMs?: number): Promise<void> {
    return this.checksums.storeChecksums(() => this.health.status === OK, idleMs);
  }

  /** Rewrites a damaged journal from the tree in memory. @returns whether it had to. @throws the host's error */
  scrubJournal(): boolean {
    if (this.isGone || this.#journal.isIntact() || this.flush() !== OK) return false;
    this.#journal.compact(this.#records());
    return true;
  }

  /** Whether the folder was removed while in use. Checks `sums`, because a write recreates `data`. */
  get isGone(): boolean {
    return !this.host.list(dirname(this.data.folder)).includes('sums');
  }

  /** Only once the journal is durable. */
  #removeReleased(): void {
    const released = this.#released;
    this.#released = [];
    this.data.remove(released);
  }

  #removeInTime(): void {
    if (this.#released.length === 0) return;
    if (this.health.freeBytes < 2 * HOST_MARGIN_BYTES) this.sync(NO_FILE);
    else if (performance.now() - this.#releasedAt > REMOVE_WITHIN_MS && !this.#syncs.isSyncing)
      void this.syncJournal();
  }

  #measureFree(): void {
    try {
      this.health.freeBytes = this.host.free(this.data.folder) - this.cache.dirtyPages * PAGE_BYTES;
    } catch {
      // If the host cannot report its free space, writes will show whether there is any.
      this.health.freeBytes = Number.POSITIVE_INFINITY;
    }
  }
}
