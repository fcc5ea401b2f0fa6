import type { MetadataRecord } from './metadata-record.js';

/**
 * Where VFS keeps what must outlive the container. Synchronous: VFS replies within the call that asks.
 *
 * The order of a change: VFS applies it to its tree, then passes it to the store, which keeps that order;
 * it is durable after the next `sync`, and after a crash what is found is a prefix of the changes.
 * `inode` is the number of its content (`Inode.content`).
 * Positions and sizes are bytes. Calls that return a status return OK, ENOSPC or EIO; they throw nothing.
 */
export interface FileStore {
  /** Counts reads from the disk that have met damage. */
  readonly failedReads?: number;
  /**
   * Hands over all records kept, in order, and then uses `source` whenever it writes its journal.
   * @throws DrvsError naming the file when what is stored is damaged.
   */
  load(source: MetadataSource): void;
  append(record: MetadataRecord): void;
  /** Fills `target` with the file's bytes from `position`; where nothing was written, with zeros. */
  read(inode: number, position: number, target: Uint8Array): number;
  /** Takes the bytes (they are copied). On an error none of them counts as written. */
  write(inode: number, position: number, bytes: Uint8Array): number;
  /** Bytes from `size` on are gone: they read as zeros should the file grow again. To be called after its record. */
  truncate(inode: number, size: number): number;
  /** The file is gone: its data may be thrown away once the record that says so is kept. */
  discard(inode: number): void;
  /** Hands everything to the host, which may still lose it with its power. */
  flush(): number;
  /**
   * `content` begins as the first `size` bytes of `base`, which nobody will write any more, and which has been flushed. To be
   * called before the record that gives a file the number `content`.
   */
  share(content: number, base: number, size: number): void;
  /** Makes all records and this file's data (without `inode`: everybody's) durable, while everything waits. */
  sync(inode: number | null): number;
  /**
   * The same without anybody waiting but who asks; what was asked for meanwhile is done together. `isDataOnly`: the times of
   * files need not be durable (POSIX's fdatasync).
   */
  syncLater(inode: number | null, isDataOnly: boolean, done: (status: number) => void): void;
  /** OK, or why nothing more can be taken at present (the host's disk is full or fails). */
  status(): number;
  /** @throws DrvsError when something could not be stored, saying what. */
  close(): void;
}

/** What extents need besides of the store behind them. */
export interface BackingStore extends FileStore {
  /** After a flush: from here on the content has nothing but zeros. */
  storedBytes(inode: number): number;
  /** So much of the content's beginning is seen through others that `share` it. */
  sharedBytes(inode: number): number;
  /** Begins to make the records durable, so that what they have given up is removed. */
  syncJournalSoon(): void;
}

/** Where the bytes of a file are. */
export type ContentStore = Pick<FileStore, 'read' | 'write' | 'truncate'>;

/** What the store needs of VFS. */
export interface MetadataSource {
  apply(record: MetadataRecord): void;
  /** The length of each file that there is, by its number. */
  contents(): ReadonlyMap<number, number>;
  /**
   * Sizes and times changed by writes since the last time. Data is stored before the records that count on it.
   * @returns whether sizes are among them.
   */
  takeAttributes(take: (record: MetadataRecord) => void): boolean;
  /** What `takeAttributes` would return now. */
  hasNewSize(): boolean;
  /** Records that make the whole tree. */
  records(): Iterable<MetadataRecord>;
}

/** A store that forgets when it is dropped: for tests of the state machine. */
export class MemoryStore implements BackingStore {
  readonly records: MetadataRecord[] = [];
  readonly #data = new Map<number, Uint8Array>();
  #source: MetadataSource | null = null;

  load(source: MetadataSource): void {
    this.#source = source;
    for (const record of this.records) source.apply(record);
  }

  append(record: MetadataRecord): void {
    this.records.push(record);
  }

  read(inode: number, position: number, target: Uint8Array): number {
    const data = this.#data.get(inode);
    target.fill(0);
    if (data && position < data.length) target.set(data.subarray(position, position + target.length));
    return 0;
  }

  write(inode: number, position: number, bytes: Uint8Array): number {
    let data = this.#data.get(inode) ?? new Uint8Array(0);
    if (position + bytes.length > data.length) {
      const grown = new Uint8Array((position + bytes.length) * 2);
      grown.set(data);
      data = grown;
      this.#data.set(inode, data);
    }
    data.set(bytes, position);
    return 0;
  }

  truncate(inode: number, size: number): number {
    this.#data.get(inode)?.fill(0, size);
    return 0;
  }

  discard(inode: number): void {
    this.#data.delete(inode);
  }

  flush(): number {
    return 0;
  }

  share(content: number, base: number, size: number): void {
    this.#data.set(content, this.#data.get(base)?.slice(0, size) ?? new Uint8Array(0));
  }

  sync(): number {
    this.#source?.takeAttributes((record) => this.records.push(record));
    return 0;
  }

  syncLater(_inode: number | null, _isDataOnly: boolean, done: (status: number) => void): void {
    done(0);
  }

  storedBytes(inode: number): number {
    return this.#data.get(inode)?.length ?? 0;
  }

  sharedBytes(): number {
    return 0;
  }

  syncJournalSoon(): void {}

  status(): number {
    return 0;
  }

  close(): void {}
}
