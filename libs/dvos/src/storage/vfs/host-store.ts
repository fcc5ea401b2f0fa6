/**
 * VFS's storage on the host: in the container's data folder
 *
 *   vfs/metadata         the journal (journal.ts)
 *   vfs/data/xx/number   the bytes of one file each, numbers in hexadecimal, xx the last two digits
 *   vfs/sums/number      their checksums (seals.ts)
 *
 * Writes go to pages in memory and are written behind: every FLUSH_MS, when much has gathered, on sync and at close.
 * The order within a flush is what makes a crash harmless: first data, then the journal's records that count on it. What
 * those records gave up is removed when they are durable. So after `kill -9` at any instant the journal is a prefix of
 * what happened, every file has the bytes that its size says, and what lies around besides is swept at the next start.
 * After a loss of power it is a prefix with all that was synced; what was not may lack some of its bytes.
 *
 * When the host's disk is full nothing is thrown away: dirty pages stay, further writes are refused with ENOSPC, and
 * each flush tries again. A margin of the host's free space is left alone, so this is rare and seen in time.
 */
import { dirname, join } from 'node:path';
import { type DiskCounters, DrvsError } from '@drvs/contracts';
import { EIO, ENOSPC, OK } from '../../abi/statuses.js';
import { type HostFiles, hostFiles } from './host-files.js';
import { JOURNAL_BUFFER_BYTES, Journal } from './journal.js';
import type { MetadataRecord, Stamp } from './metadata-record.js';
import { Overlays, pageRecords, pagesOf } from './overlays.js';
import { CachedFile, PAGE_BYTES, type Page, PageCache } from './page-cache.js';
import { Seals } from './seals.js';
import type { BackingStore, MetadataSource } from './store.js';

/** Lost at most, should the host itself fail, of what no fsync was asked for. */
export const FLUSH_MS = 200;
/** 16 MiB of pages in all: a tenth of the memory that the DVOS has on a node. */
const CACHE_PAGES = 1024;
/** 4 MiB of them not yet written: a flush then takes a few ms, about as long as guests run at a stretch. */
const DIRTY_PAGES_MAX = 256;
/** Host files kept open. */
const OPEN_FILES_MAX = 128;
/** Files whose length is remembered though nothing of them is cached. */
const KNOWN_FILES_MAX = 4096;
/** Data that was given up is kept so long at most, until the journal that says so is durable. */
const REMOVE_WITHIN_MS = 5_000;
/** Pages that are taken from a removed snapshot at once. */
const MERGE_PAGES = 64;
/** Free space of the host that is left for the journal and for others. */
export const HOST_MARGIN_BYTES = 32 * 1024 * 1024;
const DISK_FULL = 'the disk of the node is full';
/** Threads of the host that a round of syncs may keep busy: libuv has four. */
const SYNCS_AT_ONCE = 3;
/**
 * A small sync is made on the spot while the disk answers faster than this: the way through the thread pool would double its
 * time, and nobody is held up for longer than by a guest's turn.
 */
const QUICK_SYNC_MS = 1;
const QUICK_SYNC_PAGES = 4;
/** No content has this number: only the journal is synced. */
export const NO_FILE = 0;
/** Buffers of one writev (IOV_MAX is 1024). */
const VECTOR_MAX = 64;

/** Told what changes in the host's files. Paths are relative to the data folder. */
export interface FileChanges {
  written(path: string, from: number, to: number): void;
  cut(path: string, size: number): void;
  removed(path: string): void;
}

export interface HostStoreOptions {
  /** The container's data folder. */
  dataFolder: string;
  /** Told when a flush fails, and when it works again: (null). */
  onTrouble?: (trouble: string | null) => void;
  /** Counted up with each read and write that goes to the host's files. */
  counters?: DiskCounters;
  host?: HostFiles;
}

interface SyncRequest {
  readonly inode: number | null;
  readonly isDataOnly: boolean;
  readonly done: (status: number) => void;
}

export class HostFileStore implements BackingStore {
  /** The container's data folder. */
  readonly #folder: string;
  readonly #host: HostFiles;
  readonly #dataFolder: string;
  readonly #journal: Journal;
  readonly seals: Seals;
  readonly #overlays = new Overlays();
  #stamp: Stamp | null = null;
  /** Counts what changes files, or makes them durable. */
  changeCount = 0;
  failedReads = 0;
  /** Told of each page that a read finds damaged. */
  onDamage: (content: number, index: number) => void = () => {};
  /** What a sync that begins now must also wait for, if anything. */
  syncBarrier: () => Promise<void> | null = () => null;
  readonly #onTrouble: (trouble: string | null) => void;
  readonly #counters: DiskCounters;
  readonly #cache = new PageCache(CACHE_PAGES);
  readonly #files = new Map<number, CachedFile>();
  readonly #dirtyFiles = new Set<CachedFile>();
  /** Open host files, least recently used first. */
  readonly #open = new Map<number, number>();
  /** Data that goes when the journal says so, and when it does so durably. */
  #discarded: number[] = [];
  #condemned: number[] = [];
  #condemnedAt = 0;
  /** Files written to the host but not synced there since. */
  readonly #unsynced = new Set<number>();
  /** Folders with new files, not synced since. */
  readonly #unsyncedFolders = new Set<string>();
  /** The journal has more that is not durable than the times of files. */
  #isJournalDue = false;
  #syncs: SyncRequest[] = [];
  #isSyncing = false;
  /** How long syncs have taken of late: an average in which the latest weighs an eighth. */
  #syncMs = QUICK_SYNC_MS;
  /** Files (null: all) whose syncs are put off, and whether only for their data; null: none is. */
  #deferred: Map<number | null, boolean> | null = null;
  #isClosed = false;
  /** Callers of `syncJournal` that have no result yet. */
  readonly #journalWaiters = new Set<(status: number) => void>();
  #last: CachedFile | null = null;
  #source: MetadataSource | null = null;
  #timer: NodeJS.Timeout | null = null;
  #hasRecords = false;
  #changes: FileChanges | null = null;
  #status = OK;
  #trouble: string | null = null;
  #free = Number.POSITIVE_INFINITY;

  constructor({ dataFolder, onTrouble, counters, host = hostFiles }: HostStoreOptions) {
    this.#folder = dataFolder;
    this.#host = host;
    const folder = join(dataFolder, 'vfs');
    this.#dataFolder = join(folder, 'data');
    host.makeFolder(this.#dataFolder);
    host.syncFolder(dataFolder);
    this.#journal = new Journal(join(folder, 'metadata'), host);
    this.seals = new Seals(join(folder, 'sums'), host, (inode) => this.#path(inode));
    this.#onTrouble = onTrouble ?? (() => {});
    this.#counters = counters ?? { readBytes: 0, writtenBytes: 0, operations: 0 };
  }

  load(source: MetadataSource): void {
    this.#source = source;
    try {
      this.#journal.open((record) => {
        if (record.kind === 'stamp') this.#stamp = record;
        else if (!this.#overlays.apply(record)) source.apply(record);
      });
      const { needed: contents, dropped } = this.#overlays.settle(source.contents());
      // Their numbers may be given again.
      for (const content of dropped) this.append({ kind: 'overlay', content, base: 0, visible: 0 });
      this.seals.load(contents);
      this.#sweep(contents);
    } catch (error) {
      this.#journal.close();
      if (error instanceof DrvsError) throw error;
      throw new DrvsError(
        'StateConflict',
        `the files of the DRVM cannot be read: ${(error as Error).message}`,
        {
          hint: 'Check the owner and permissions of the data folder, and the disk.',
          cause: error,
        },
      );
    }
    this.#measureFree();
    this.#timer = setInterval(() => this.tend(), FLUSH_MS);
    this.#timer.unref();
  }

  /** What there is to do now and then. */
  tend(): void {
    this.#measureFree();
    if (this.#journal.markSynced()) this.#hasRecords = true;
    this.flush();
    void this.syncDeferred();
    this.#removeInTime();
    this.#merge();
    void this.sealResting();
  }

  /** Null: the files are new, or were written before there were stamps. */
  get stamp(): Stamp | null {
    return this.#stamp;
  }

  /** To be followed by a sync. */
  setStamp(stamp: Stamp): void {
    // Sizes that have changed belong before it.
    this.flush();
    this.#stamp = stamp;
    this.#record({ ...stamp, kind: 'stamp' });
  }

  /** Makes the journal durable; on a replica, with the next `syncDeferred`. EIO if the store is closed first. */
  syncJournal(): Promise<number> {
    if (this.#isClosed) return Promise.resolve(EIO);
    return new Promise((resolve) => {
      const done = (status: number): void => {
        this.#journalWaiters.delete(done);
        resolve(status);
      };
      this.#journalWaiters.add(done);
      this.#request({ inode: NO_FILE, isDataOnly: false, done });
    });
  }

  syncJournalSoon(): void {
    void this.syncJournal();
  }

  storedBytes(inode: number): number {
    return Math.max(this.seals.of(inode).size, this.#overlays.get(inode)?.visible ?? 0);
  }

  sharedBytes(inode: number): number {
    return this.#overlays.seenOf(inode);
  }

  append(record: MetadataRecord): void {
    this.changeCount++;
    this.#record(record);
  }

  #record(record: MetadataRecord): void {
    this.#hasRecords = true;
    this.#isJournalDue = true;
    this.#journal.append(record);
    if (this.#journal.pendingBytes > JOURNAL_BUFFER_BYTES && this.#status === OK) this.flush();
  }

  read(inode: number, position: number, target: Uint8Array): number {
    const file = this.#file(inode);
    for (let done = 0; done < target.length; ) {
      const at = position + done;
      const index = Math.floor(at / PAGE_BYTES);
      const offset = at - index * PAGE_BYTES;
      const count = Math.min(PAGE_BYTES - offset, target.length - done);
      const page = this.#cache.find(file, index);
      if (!page && count === PAGE_BYTES) {
        // Whole pages that are not cached are read past the cache, as many as there are in a row.
        let run = PAGE_BYTES;
        while (target.length - done - run >= PAGE_BYTES && !file.pages.has(index + run / PAGE_BYTES))
          run += PAGE_BYTES;
        if (!this.#readPast(file, at, target.subarray(done, done + run))) return EIO;
        done += run;
        continue;
      }
      let bytes = (page ?? this.#load(file, index))?.bytes;
      if (bytes === undefined) {
        // The cache may have no room. Only a whole page can be verified.
        bytes = new Uint8Array(PAGE_BYTES);
        if (!this.#readPast(file, index * PAGE_BYTES, bytes)) return EIO;
      }
      copy(bytes, offset, target, done, count);
      done += count;
    }
    return OK;
  }

  write(inode: number, position: number, bytes: Uint8Array): number {
    if (this.#status !== OK) return this.#status;
    if (this.#free < HOST_MARGIN_BYTES + bytes.length) return ENOSPC;
    const file = this.#file(inode);
    const end = position + bytes.length;
    const last = Math.floor(end / PAGE_BYTES);
    // A damaged last page must fail the write before any of it is done.
    if (
      end % PAGE_BYTES !== 0 &&
      last * PAGE_BYTES > position &&
      !file.pages.has(last) &&
      !this.#load(file, last)
    )
      return this.#status === OK ? EIO : this.#status;
    this.changeCount++;
    this.#dirtyFiles.add(file);
    for (let done = 0; done < bytes.length; ) {
      const at = position + done;
      const index = Math.floor(at / PAGE_BYTES);
      const offset = at - index * PAGE_BYTES;
      const count = Math.min(PAGE_BYTES - offset, bytes.length - done);
      let page: Page | null | undefined = this.#cache.find(file, index);
      if (!page) page = count === PAGE_BYTES ? this.#room(file, index) : this.#load(file, index);
      if (!page) return this.#status === OK ? EIO : this.#status;
      copy(bytes, done, page.bytes, offset, count);
      if (this.#overlays.get(inode)?.own.has(index) === false) this.#cache.soil(page, 0, PAGE_BYTES);
      else this.#cache.soil(page, offset, offset + count);
      done += count;
    }
    this.#free -= bytes.length;
    // Making room may have written this file and taken it off the list.
    this.#dirtyFiles.add(file);
    if (this.#cache.dirtyPages > DIRTY_PAGES_MAX) this.flush();
    return OK;
  }

  truncate(inode: number, size: number): number {
    const file = this.#file(inode);
    const overlay = this.#overlays.get(inode);
    if (overlay !== undefined && overlay.visible > size) {
      overlay.visible = size;
      this.append({ kind: 'overlay', content: inode, base: overlay.base, visible: size });
    }
    const last = Math.ceil(size / PAGE_BYTES);
    for (const page of [...file.pages.values()]) {
      if (page.index >= last) this.#cache.drop(page);
      else if (page.index === last - 1 && size % PAGE_BYTES !== 0) {
        page.bytes.fill(0, size % PAGE_BYTES);
        if (page.dirtyTo > size % PAGE_BYTES) {
          if (page.dirtyFrom >= size % PAGE_BYTES) this.#cache.clean(page);
          else page.dirtyTo = size % PAGE_BYTES;
        }
      }
    }
    if (file.dirty.size === 0) this.#dirtyFiles.delete(file);
    if (!this.#measure(file)) return EIO;
    if (file.hostSize <= size && this.seals.of(inode).size <= size) return OK;
    // The record of the truncation is durable first: a crash between the two leaves bytes beyond the size, which the
    // next start cuts off; the other way round the file would be whole in length and zeros in content.
    const status = this.flush();
    if (status !== OK) return status;
    try {
      this.#journal.sync();
      const isOwn = overlay?.own.has(last - 1) ?? true;
      this.seals.willCut(inode, size, isOwn ? file.pages.get(last - 1)?.bytes : undefined);
      this.#host.resize(this.#descriptor(inode), size);
      this.#unsynced.add(inode);
      this.#changes?.cut(dataPath(inode), size);
      file.hostSize = size;
      return OK;
    } catch (error) {
      return this.#failed(error);
    }
  }

  discard(inode: number): void {
    const file = this.#files.get(inode);
    if (file) {
      for (const page of [...file.pages.values()]) this.#cache.drop(page);
      this.#dirtyFiles.delete(file);
      this.#files.delete(inode);
      if (this.#last === file) this.#last = null;
    }
    if (this.#overlays.keeps(inode)) return;
    this.#unsynced.delete(inode);
    this.#discarded.push(inode);
    this.#hasRecords = true;
    const base = this.#overlays.remove(inode);
    if (base !== null) this.discard(base);
  }

  share(content: number, base: number, size: number): void {
    this.#overlays.set(content, base, size);
    this.append({ kind: 'overlay', content, base, visible: size });
  }

  /** Gives files what they still have from removed snapshots, some pages at a time, so that those can go. */
  #merge(): void {
    if (this.#status !== OK || this.#free < 2 * HOST_MARGIN_BYTES) return;
    // The last round of a copy needs files that stand still.
    if (this.#changes !== null) return;
    let count = MERGE_PAGES;
    for (const [content, { own, visible }] of this.#overlays.onOrphans()) {
      const file = this.#file(content);
      let isWhole = true;
      for (let index = 0; index < pagesOf(visible); index++) {
        if (own.has(index)) continue;
        isWhole = false;
        const page = this.#cache.find(file, index) ?? this.#load(file, index);
        if (!page) return;
        this.#cache.soil(page, 0, PAGE_BYTES);
        this.#dirtyFiles.add(file);
        if (--count === 0) return;
      }
      if (!isWhole) continue;
      this.#record({ kind: 'overlay', content, base: 0, visible: 0 });
      const base = this.#overlays.remove(content);
      if (base !== null) this.discard(base);
      return;
    }
  }

  sync(inode: number | null): number {
    const status = this.flush();
    if (status !== OK) return status;
    try {
      for (const each of inode === null ? [...this.#unsynced] : this.#overlays.chain(inode)) {
        if (!this.#unsynced.has(each)) continue;
        this.#host.sync(this.#descriptor(each));
        this.#unsynced.delete(each);
      }
      for (const folder of this.#unsyncedFolders) {
        this.#host.syncFolder(folder);
        this.#unsyncedFolders.delete(folder);
      }
      this.#journal.sync();
      this.#removeCondemned();
      return OK;
    } catch (error) {
      return this.#failed(error);
    }
  }

  syncLater(inode: number | null, isDataOnly: boolean, done: (status: number) => void): void {
    this.changeCount++;
    const barrier = this.syncBarrier();
    if (barrier === null) this.#request({ inode, isDataOnly, done });
    else this.#request({ inode, isDataOnly, done: (status) => void barrier.then(() => done(status)) });
  }

  #request(request: SyncRequest): void {
    const { inode, isDataOnly, done } = request;
    if (this.#deferred === null) {
      this.#enqueue(request);
      return;
    }
    this.#deferred.set(inode, isDataOnly && this.#deferred.get(inode) !== false);
    queueMicrotask(() => done(OK));
  }

  /** For a replica: syncs are answered at once, and made together by `syncDeferred`. */
  deferSyncs(): void {
    this.#deferred = new Map();
  }

  /** Defers no more. Resolves when all that was deferred has been synced, or the store is closed. */
  async catchUp(): Promise<void> {
    void this.syncDeferred();
    this.#deferred = null;
    await this.syncJournal();
  }

  /** @returns whether all have succeeded; null: none was deferred */
  syncDeferred(): Promise<boolean> | null {
    if (!this.#deferred?.size) return null;
    const syncs = Array.from(
      this.#deferred,
      ([inode, isDataOnly]) => new Promise((done) => this.#enqueue({ inode, isDataOnly, done })),
    );
    this.#deferred.clear();
    return Promise.all(syncs).then((statuses) => statuses.every((status) => status === OK));
  }

  #enqueue(request: SyncRequest): void {
    this.#syncs.push(request);
    if (!this.#isSyncing) void this.#syncRounds();
  }

  /**
   * One round after another while somebody asks; each makes durable for all who asked before it began. Files are
   * opened anew for it, since those kept open may be closed meanwhile.
   */
  async #syncRounds(): Promise<void> {
    this.#isSyncing = true;
    // Who asks in the same turn of the event loop shares the first round, and what is due to followers leaves before it.
    await new Promise(setImmediate);
    try {
      while (this.#syncs.length > 0 && !this.#isClosed) {
        const round = this.#syncs;
        this.#syncs = [];
        const began = performance.now();
        const status = this.#syncQuickly(round) ?? (await this.#syncRound(round));
        // One hiccup does not make a disk slow; three in a row do.
        this.#syncMs += (Math.min(performance.now() - began, 4 * QUICK_SYNC_MS) - this.#syncMs) / 8;
        if (this.#isClosed) return;
        for (const { done } of round) done(status);
      }
    } finally {
      this.#isSyncing = false;
    }
  }

  /** The data of one file, of which a few pages were overwritten. @returns null: it is more than that, or the disk is slow */
  #syncQuickly(round: readonly SyncRequest[]): number | null {
    const { inode, isDataOnly } = round[0]!;
    if (round.length > 1 || inode === null || !isDataOnly || this.#syncMs >= QUICK_SYNC_MS) return null;
    if (this.#isJournalDue || this.#source!.hasNewSize() || this.#unsyncedFolders.size > 0) return null;
    if (this.#status !== OK || this.#unsynced.has(inode) || this.#overlays.get(inode) !== undefined)
      return null;
    const file = this.#file(inode);
    if (file.hostSize <= 0 || file.dirty.size > QUICK_SYNC_PAGES) return null;
    try {
      this.#willWrite([file]);
      this.#writePages(file);
      this.#dirtyFiles.delete(file);
      this.#host.sync(this.#descriptor(inode));
      this.#unsynced.delete(inode);
      return OK;
    } catch (error) {
      return this.#failed(error);
    }
  }

  async #syncRound(round: readonly SyncRequest[]): Promise<number> {
    const status = this.flush();
    if (status !== OK) return status;
    const isAll = round.some(({ inode }) => inode === null);
    const wanted = new Set(
      round.flatMap(({ inode }) => (inode === null ? [] : [...this.#overlays.chain(inode)])),
    );
    const files = [...this.#unsynced].filter((inode) => isAll || wanted.has(inode));
    const folders = [...this.#unsyncedFolders];
    const withJournal = this.#isJournalDue || round.some(({ isDataOnly }) => !isDataOnly);
    const condemned = withJournal ? this.#condemned : [];
    if (withJournal) this.#condemned = [];
    this.#isJournalDue = false;
    for (const inode of files) this.#unsynced.delete(inode);
    this.#unsyncedFolders.clear();
    try {
      // The journal together with the data that it counts on: who asked is told when both are durable.
      const syncs = withJournal ? [() => this.#journal.syncLater()] : [];
      for (const path of [...files.map((inode) => this.#path(inode)), ...folders])
        syncs.push(() => this.#host.syncLater(path));
      for (let first = 0; first < syncs.length; first += SYNCS_AT_ONCE)
        await Promise.all(syncs.slice(first, first + SYNCS_AT_ONCE).map((sync) => sync()));
      for (const inode of files) this.seals.synced(inode);
      if (!this.#isClosed) this.#remove(condemned);
      return OK;
    } catch (error) {
      this.#isJournalDue = true;
      this.#condemned.push(...condemned);
      for (const inode of files) this.#unsynced.add(inode);
      for (const folder of folders) this.#unsyncedFolders.add(folder);
      return this.#failed(error);
    }
  }

  /** From now on, what changes in the host's files of data is noted, until `null` is given. */
  noteChanges(changes: FileChanges | null): void {
    this.#changes = changes;
  }

  status(): number {
    if (this.#status !== OK) return this.#status;
    return this.#free < HOST_MARGIN_BYTES ? ENOSPC : OK;
  }

  /** Writes everything to the host's files (not through to its disk). @returns OK, ENOSPC or EIO. */
  flush(): number {
    let failure: unknown = null;
    try {
      this.#willWrite(this.#dirtyFiles);
      for (const file of this.#dirtyFiles) {
        this.#writePages(file);
        this.#dirtyFiles.delete(file);
      }
      if (this.#overlays.size > 0) this.#recordPages();
    } catch (error) {
      // A full disk must not keep files from being removed: with some to go, the journal is written all the same.
      if (this.#discarded.length === 0) return this.#failed(error);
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
        this.#counters.writtenBytes += pendingBytes;
        this.#counters.operations++;
        this.#hasRecords = false;
        if (this.#condemned.length === 0) this.#condemnedAt = performance.now();
        for (const inode of this.#discarded) this.#condemned.push(inode);
        this.#discarded = [];
        if (failure === null) this.#compact();
        else {
          this.#journal.sync();
          this.#removeCondemned();
        }
      }
    } catch (error) {
      return this.#failed(error);
    }
    if (failure !== null) return this.#failed(failure);
    const trouble = this.#free < HOST_MARGIN_BYTES ? DISK_FULL : null;
    if (this.#trouble !== trouble) {
      this.#trouble = trouble;
      this.#onTrouble(trouble);
    }
    this.#status = OK;
    return OK;
  }

  /**
   * Pages that files on snapshots have of their own since now. They are durable before the journal says so: else a
   * loss of power would leave neither them nor what was there before.
   */
  #recordPages(): void {
    for (const [content, { fresh }] of this.#overlays.values()) {
      if (fresh.size === 0) continue;
      this.#host.sync(this.#descriptor(content));
      // Only those of its name: there may be many with new files, and everything waits.
      for (const folder of [dirname(this.#path(content)), this.#dataFolder]) this.#host.syncFolder(folder);
      for (const record of pageRecords(content, fresh)) this.#journal.append(record);
      this.#hasRecords = true;
      this.#isJournalDue = true;
      fresh.clear();
    }
  }

  /** What makes all that the journal has. */
  *#records(): Generator<MetadataRecord> {
    yield* this.#overlays.records();
    yield* this.#source!.records();
    if (this.#stamp !== null) yield { ...this.#stamp, kind: 'stamp' };
  }

  /** The journal is good without it, so its failure refuses nothing. */
  #compact(): void {
    if (!this.#journal.isWorthCompacting) return;
    try {
      this.#journal.compact(this.#records());
      this.#removeCondemned();
    } catch (error) {
      this.#journal.postponeCompaction();
      this.#trouble = `compacting the journal: ${(error as Error).message}`;
      this.#onTrouble(this.#trouble);
    }
  }

  close(): void {
    const status = this.flush();
    if (status === OK) {
      this.#journal.sync();
      this.#removeCondemned();
      try {
        this.scrubJournal();
        if (this.#journal.markSynced()) this.#journal.write();
        this.seals.sealAll();
      } catch (error) {
        // The files are stored; the next start computes their checksums.
        this.#failed(error);
      }
    }
    this.abandon();
    if (status === OK) return;
    throw new DrvsError(
      'InsufficientResources',
      `${this.#cache.dirtyPages * PAGE_BYTES} bytes of files could not be stored in ${this.#dataFolder}: ${this.#trouble}`,
      { hint: 'Free disk space on this node before the DRVM is stopped.' },
    );
  }

  /** Lets go of the files; what was not written is lost. */
  abandon(): void {
    if (this.#timer) clearInterval(this.#timer);
    this.#timer = null;
    this.#isClosed = true;
    for (const done of this.#journalWaiters) done(EIO);
    this.seals.close();
    for (const fd of this.#open.values()) this.#host.close(fd);
    this.#open.clear();
    this.#journal.close();
  }

  // --- the host's files ---

  #path(inode: number): string {
    return join(this.#folder, dataPath(inode));
  }

  #file(inode: number): CachedFile {
    if (this.#last?.inode === inode) return this.#last;
    let file = this.#files.get(inode);
    if (!file) {
      if (this.#files.size >= KNOWN_FILES_MAX) this.#forgetFiles();
      file = new CachedFile(inode);
      this.#files.set(inode, file);
    }
    this.#last = file;
    return file;
  }

  #forgetFiles(): void {
    for (const file of this.#files.values()) if (file.pages.size === 0) this.#files.delete(file.inode);
  }

  /** Learns the length of the host's file. */
  #measure(file: CachedFile): boolean {
    if (file.hostSize >= 0) return true;
    try {
      file.hostSize = Math.max(0, this.#host.sizeOf(this.#path(file.inode)));
      return true;
    } catch (error) {
      this.#failed(error);
      return false;
    }
  }

  /** The host's file, open for reading and writing; made when it is not there. @throws the host's error. */
  #descriptor(inode: number): number {
    const known = this.#open.get(inode);
    if (known !== undefined) {
      this.#open.delete(inode);
      this.#open.set(inode, known);
      return known;
    }
    if (this.#open.size >= OPEN_FILES_MAX) {
      const [oldest, fd] = this.#open.entries().next().value!;
      this.#host.close(fd);
      this.#open.delete(oldest);
    }
    const path = this.#path(inode);
    let fd: number;
    try {
      fd = this.#host.open(path, false);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      this.#host.makeFolder(dirname(path));
      fd = this.#host.open(path, true);
      this.#unsyncedFolders.add(dirname(path)).add(this.#dataFolder);
    }
    this.#open.set(inode, fd);
    return fd;
  }

  /** Reads past the cache, each page from where it is. */
  #readPast(file: CachedFile, position: number, target: Uint8Array): boolean {
    const overlay = this.#overlays.get(file.inode);
    if (overlay === undefined) return this.#readHost(file, position, target);
    for (let done = 0; done < target.length; ) {
      const at = position + done;
      const index = Math.floor(at / PAGE_BYTES);
      const part = target.subarray(
        done,
        done + Math.min(target.length - done, (index + 1) * PAGE_BYTES - at),
      );
      done += part.length;
      if (overlay.own.has(index)) {
        if (!this.#readHost(file, at, part)) return false;
        continue;
      }
      const visible = Math.max(0, Math.min(part.length, overlay.visible - at));
      // A whole page, so that it can be compared with its checksum.
      if (visible > 0 && !this.#readPast(this.#file(overlay.base), at, part)) return false;
      part.fill(0, visible);
    }
    return true;
  }

  /** Reads past the cache; zeros where the host has nothing. @returns false when the host fails. */
  #readHost(file: CachedFile, position: number, target: Uint8Array): boolean {
    if (!this.#measure(file)) return false;
    const wanted = Math.max(0, Math.min(target.length, file.hostSize - position));
    let done = 0;
    try {
      while (done < wanted) {
        const fd = this.#descriptor(file.inode);
        const count = this.#host.read(fd, target, done, wanted - done, position + done);
        if (count === 0) break;
        done += count;
        this.#counters.readBytes += count;
        this.#counters.operations++;
      }
      target.fill(0, done);
      return this.#isWhole(file.inode, position, target);
    } catch (error) {
      this.#trouble = `reading ${this.#path(file.inode)}: ${(error as Error).message}`;
      this.#onTrouble(this.#trouble);
      this.failedReads++;
      this.onDamage(file.inode, Math.floor((position + done) / PAGE_BYTES));
      return false;
    }
  }

  /** Compares whole pages, as they came from the disk, with their checksums. */
  #isWhole(inode: number, position: number, bytes: Uint8Array): boolean {
    const sums = this.seals.of(inode);
    let isWhole = true;
    for (let at = 0; at < bytes.length; at += PAGE_BYTES) {
      const index = (position + at) / PAGE_BYTES;
      if (sums.matches(index, bytes.subarray(at, at + PAGE_BYTES))) continue;
      this.failedReads++;
      this.onDamage(inode, index);
      isWhole = false;
    }
    return isWhole;
  }

  /** Stores the checksums that have waited so long. */
  sealResting(restMs?: number): Promise<void> {
    return this.seals.sealResting(() => this.#status === OK, restMs);
  }

  /** The data that a file's bytes come from: its own, and that of snapshots. */
  chainOf(inode: number): number[] {
    return [...this.#overlays.chain(inode)];
  }

  cachedPage(inode: number, index: number): Page | undefined {
    return this.#files.get(inode)?.pages.get(index);
  }

  /** Puts a page in the place of a damaged one, if it has that one's checksum. @throws the host's error */
  repair(inode: number, index: number, page: Uint8Array): boolean {
    const sums = this.seals.of(inode);
    const length = sums.expected(index)?.length;
    if (length === undefined || page.length !== PAGE_BYTES || !sums.matches(index, page)) return false;
    // The file that is open may have been removed.
    this.#closeFile(inode);
    const fd = this.#descriptor(inode);
    const start = index * PAGE_BYTES;
    for (let done = 0; done < length; )
      done += this.#host.write(fd, [page.subarray(done, length)], start + done);
    this.#host.sync(fd);
    this.#file(inode).hostSize = this.#host.size(fd);
    this.#changes?.written(dataPath(inode), start, start + length);
    return true;
  }

  /** Rewrites a damaged journal from the tree in memory. @returns whether it had to. @throws the host's error */
  scrubJournal(): boolean {
    if (this.isGone || this.#journal.isIntact() || this.flush() !== OK) return false;
    this.#journal.compact(this.#records());
    return true;
  }

  /** The folder has been removed while it was in use. (A write makes `data` again.) */
  get isGone(): boolean {
    return !this.#host.list(dirname(this.#dataFolder)).includes('sums');
  }

  /** An empty place in the cache, its content undefined; null when nothing can be given up. */
  #room(file: CachedFile, index: number): Page | null {
    while (this.#cache.isFull) {
      const oldest = this.#cache.oldest!;
      if (oldest.isDirty && this.flush() !== OK) return null;
      this.#cache.drop(oldest);
    }
    return this.#cache.add(file, index);
  }

  #load(file: CachedFile, index: number): Page | null {
    const page = this.#room(file, index);
    if (!page) return null;
    if (this.#readPast(file, index * PAGE_BYTES, page.bytes)) return page;
    this.#cache.drop(page);
    return null;
  }

  #willWrite(files: Iterable<CachedFile>): void {
    const changes: [number, number][] = [];
    for (const { inode, dirty } of files) {
      let from = Number.POSITIVE_INFINITY;
      for (const page of dirty) from = Math.min(from, page.index * PAGE_BYTES + page.dirtyFrom);
      if (dirty.size > 0) changes.push([inode, from]);
    }
    this.seals.willChange(changes);
  }

  /** @throws the host's error; what was written is clean then, the rest still dirty. */
  #writePages(file: CachedFile): void {
    if (file.dirty.size === 0) return;
    const pages = [...file.dirty].sort((a, b) => a.index - b.index);
    this.#measure(file);
    const fd = this.#descriptor(file.inode);
    this.#unsynced.add(file.inode);
    const sums = this.seals.of(file.inode);
    const overlay = this.#overlays.get(file.inode);
    try {
      for (let first = 0; first < pages.length; ) {
        let end = first + 1;
        while (end < pages.length && end - first < VECTOR_MAX && isContiguous(pages[end - 1]!, pages[end]!)) {
          end++;
        }
        this.#counters.writtenBytes += writeRun(this.#host, fd, pages, first, end);
        this.#counters.operations++;
        if (this.#changes !== null) noteRun(this.#changes, dataPath(file.inode), pages, first, end);
        for (let i = first; i < end; i++) {
          const page = pages[i]!;
          sums.size = Math.max(sums.size, page.index * PAGE_BYTES + page.dirtyTo);
          sums.set(page.index, page.bytes);
          this.#cache.clean(page);
          if (overlay === undefined || overlay.own.has(page.index)) continue;
          overlay.own.add(page.index);
          overlay.fresh.add(page.index);
        }
        first = end;
      }
    } finally {
      // Also after half of it: what is clean now may be dropped and read again.
      const { index } = pages.at(-1)!;
      if ((index + 1) * PAGE_BYTES > file.hostSize) file.hostSize = this.#host.size(fd);
    }
  }

  /** The journal that says that they are gone is durable. */
  #removeCondemned(): void {
    const condemned = this.#condemned;
    this.#condemned = [];
    this.#remove(condemned);
  }

  #closeFile(inode: number): void {
    const fd = this.#open.get(inode);
    if (fd !== undefined) this.#host.close(fd);
    this.#open.delete(inode);
  }

  #remove(inodes: readonly number[]): void {
    for (const inode of inodes) {
      this.#closeFile(inode);
      this.#host.remove(this.#path(inode));
      this.seals.remove(inode);
      this.#changes?.removed(dataPath(inode));
    }
  }

  /** After a crash: removes data that no file claims, and cuts what lies beyond a file's size. */
  #sweep(contents: ReadonlyMap<number, number>): void {
    for (const shard of this.#host.list(this.#dataFolder)) {
      for (const name of this.#host.list(join(this.#dataFolder, shard))) {
        const path = join(this.#dataFolder, shard, name);
        const size = contents.get(Number.parseInt(name, 16));
        if (size === undefined) this.#host.remove(path);
        else if (this.#host.sizeOf(path) > size) {
          this.seals.willCut(Number.parseInt(name, 16), size);
          const file = this.#host.open(path, false);
          this.#host.resize(file, size);
          this.#host.sync(file);
          this.#host.close(file);
        }
      }
    }
  }

  /** Room is needed now, or what was given up has waited long enough. */
  #removeInTime(): void {
    if (this.#condemned.length === 0) return;
    if (this.#free < 2 * HOST_MARGIN_BYTES) this.sync(NO_FILE);
    else if (performance.now() - this.#condemnedAt > REMOVE_WITHIN_MS && !this.#isSyncing)
      void this.syncJournal();
  }

  #measureFree(): void {
    try {
      this.#free = this.#host.free(this.#dataFolder) - this.#cache.dirtyPages * PAGE_BYTES;
    } catch {
      // A host that cannot say how much is free is asked again by writing.
      this.#free = Number.POSITIVE_INFINITY;
    }
  }

  #failed(error: unknown): number {
    const { code, message } = error as NodeJS.ErrnoException;
    this.#status = code === 'ENOSPC' || code === 'EDQUOT' ? ENOSPC : EIO;
    const trouble = `${this.#status === ENOSPC ? DISK_FULL : 'the disk of the node is failing'}: ${message}`;
    if (this.#trouble !== trouble) {
      this.#trouble = trouble;
      this.#onTrouble(trouble);
    }
    return this.#status;
  }
}

/** Of a file's bytes, below the data folder. */
export function dataPath(inode: number): string {
  const name = inode.toString(16).padStart(2, '0');
  return join('vfs', 'data', name.slice(-2), name);
}

function noteRun(
  changes: FileChanges,
  path: string,
  pages: readonly Page[],
  first: number,
  end: number,
): void {
  const from = pages[first]!;
  const last = pages[end - 1]!;
  changes.written(path, from.index * PAGE_BYTES + from.dirtyFrom, last.index * PAGE_BYTES + last.dirtyTo);
}

/** Short copies by a loop: `set` with a fresh view costs more than 64 bytes do. */
function copy(from: Uint8Array, at: number, to: Uint8Array, start: number, count: number): void {
  if (count <= 96) for (let i = 0; i < count; i++) to[start + i] = from[at + i]!;
  else to.set(from.subarray(at, at + count), start);
}

function isContiguous(a: Page, b: Page): boolean {
  return b.index === a.index + 1 && a.dirtyTo === PAGE_BYTES && b.dirtyFrom === 0;
}

/** @returns bytes written. @throws the host's error. */
function writeRun(host: HostFiles, fd: number, pages: readonly Page[], first: number, end: number): number {
  const start = pages[first]!.index * PAGE_BYTES + pages[first]!.dirtyFrom;
  let position = start;
  let parts: Uint8Array[] = [];
  for (let i = first; i < end; i++) {
    const { bytes, dirtyFrom, dirtyTo } = pages[i]!;
    parts.push(bytes.subarray(dirtyFrom, dirtyTo));
  }
  while (parts.length > 0) {
    let written = host.write(fd, parts, position);
    position += written;
    while (parts.length > 0 && written >= parts[0]!.length) written -= parts.shift()!.length;
    if (written > 0) parts = [parts[0]!.subarray(written), ...parts.slice(1)];
  }
  return position - start;
}
