/**
 * The metadata journal: one append-only file of checksummed records.
 *
 *   header   "DRVSVFS1" u32 0 u32 CRC-32C of the 12 bytes before
 *   record   u16 MARK, u16 length of the payload, u32 sequence number, u32 CRC-32C of the 8 bytes before and the
 *            payload, payload (metadata-record.ts)
 *
 * What a crash can leave is a torn end: whole records, then one that is not, and after a loss of power perhaps whole ones
 * again, as a disk writes in any order. It is cut off when the journal is opened. After each sync a `synced` record
 * says how far the journal is durable. A record before that point that is not whole is damage, and is refused: dropping all
 * that follows would lose what was durable, and skipping it would make a tree that never was.
 *
 * Compaction writes the records of the whole tree to a new file, makes it durable and renames it over the old one.
 */
import { dirname } from 'node:path';
import { DrvsError, msg, valueOr } from '@drvs/contracts';
import { crc32c } from '@drvs/drvmm-core';
import { type HostFiles, hostFiles } from './host-files.js';
import { decodeRecord, encodeRecord, MAX_RECORD_BYTES, type MetadataRecord } from './metadata-record.js';

const MAGIC = Buffer.from('DRVSVFS1');
const HEADER_BYTES = 16;
const MARK = 0xd7a5;
const RECORD_HEADER_BYTES = 12;
/** Records are gathered up to this before they are written; the owner writes earlier, at its own times. */
export const JOURNAL_BUFFER_BYTES = 256 * 1024;
/** Compaction pays when the journal is this long and this many times longer than what it makes. */
const COMPACT_FROM_BYTES = 1024 * 1024;
const COMPACT_RATIO = 4;

function header(): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES);
  MAGIC.copy(bytes);
  bytes.writeUInt32LE(crc32c(bytes, 0, 12), 12);
  return bytes;
}

/** Where the whole record at `at` ends, -1 when there is none. */
function recordEnd(bytes: Buffer, at: number, end: number): number {
  if (at + RECORD_HEADER_BYTES > end || bytes.readUInt16LE(at) !== MARK) return -1;
  const payload = at + RECORD_HEADER_BYTES;
  const next = payload + bytes.readUInt16LE(at + 2);
  if (next > end) return -1;
  const sum = crc32c(bytes, payload, next, crc32c(bytes, at, at + 8));
  return sum === bytes.readUInt32LE(at + 8) ? next : -1;
}

export class Journal {
  #fd = -1;
  /** Bytes of the file that are whole records; whatever is beyond is to be overwritten. */
  #length = 0;
  #sequence = 0;
  /** The last record that has been written. */
  #written = 0;
  /** What the file does not say yet: the last record that is durable; 0: nothing new. */
  #synced = 0;
  #snapshotBytes = 0;
  #buffer = Buffer.alloc(64 * 1024);
  #filled = 0;

  constructor(
    readonly path: string,
    private readonly host: HostFiles = hostFiles,
  ) {}

  /** Bytes gathered and not yet written. */
  get pendingBytes(): number {
    return this.#filled;
  }

  get isWorthCompacting(): boolean {
    return this.#length > COMPACT_FROM_BYTES && this.#length > COMPACT_RATIO * this.#snapshotBytes;
  }

  /** Opens or makes the file and hands over its records in order. @throws DrvsError when it is damaged. */
  open(apply: (record: MetadataRecord) => void): void {
    const { host } = this;
    host.remove(`${this.path}.new`);
    if (host.sizeOf(this.path) >= 0) this.#fd = host.open(this.path, false);
    else this.#replace([]);
    this.#synced = 0;
    const at = this.#replay(apply);
    if (at < host.size(this.#fd)) {
      host.resize(this.#fd, at);
      // Else what was cut off could come back behind new records.
      host.sync(this.#fd);
      this.#synced = this.#sequence;
    }
    this.#length = at;
    this.#written = this.#sequence;
    this.#snapshotBytes = this.#snapshotBytes || Math.min(at, COMPACT_FROM_BYTES);
  }

  /** Reads a journal without changing it. @returns where its whole records end. @throws DrvsError when it is damaged. */
  static read(path: string, apply: (record: MetadataRecord) => void, host: HostFiles = hostFiles): number {
    const journal = new Journal(path, host);
    journal.#fd = host.open(path, false);
    try {
      return journal.#replay(apply);
    } finally {
      journal.close();
    }
  }

  /** Whether the file still has all that was written to it. */
  isIntact(): boolean {
    return valueOr(() => Journal.read(this.path, () => {}, this.host) >= this.#length, false);
  }

  #replay(apply: (record: MetadataRecord) => void): number {
    const { host } = this;
    this.#sequence = 0;
    const size = host.size(this.#fd);
    const bytes = Buffer.allocUnsafe(size);
    for (let at = 0; at < size;) {
      const count = host.read(this.#fd, bytes, at, size - at, at);
      if (count === 0) throw this.#damaged(at, 'it became shorter while it was read');
      at += count;
    }
    if (size < HEADER_BYTES || !bytes.subarray(0, HEADER_BYTES).equals(header())) {
      throw this.#damaged(0, 'its header is not that of a file-system journal');
    }
    let at = HEADER_BYTES;
    let hasSyncMarks = false;
    for (let next = recordEnd(bytes, at, size); next >= 0; next = recordEnd(bytes, at, size)) {
      const sequence = bytes.readUInt32LE(at + 4);
      if (sequence !== (this.#sequence + 1) >>> 0) {
        throw this.#damaged(at, `record ${sequence} follows record ${this.#sequence}`);
      }
      try {
        const record = decodeRecord(bytes.subarray(at + RECORD_HEADER_BYTES, next));
        if (record.kind === 'synced') hasSyncMarks = true;
        else apply(record);
      } catch (error) {
        throw this.#damaged(at, `record ${sequence} does not fit: ${(error as Error).message}`);
      }
      this.#sequence = sequence;
      at = next;
    }
    for (let later = at + 1; later + RECORD_HEADER_BYTES <= size; later++) {
      const end = recordEnd(bytes, later, size);
      if (end < 0 || bytes.readUInt32LE(later + 4) <= this.#sequence) continue;
      const record = decodeRecord(bytes.subarray(later + RECORD_HEADER_BYTES, end));
      // A journal from before there were such records says nothing: then no whole record is thrown away.
      if (record.kind === 'synced' ? record.sequence > this.#sequence : !hasSyncMarks)
        throw this.#damaged(at, `the record there is incomplete, but the one at byte ${later} is intact`);
    }
    return at;
  }

  /** Appends how far the journal is durable: without that, damage to its last records looks like a torn end. */
  markSynced(): boolean {
    const sequence = this.#synced;
    this.#synced = 0;
    if (sequence > 0) this.append({ kind: 'synced', sequence });
    return sequence > 0;
  }

  append(record: MetadataRecord): void {
    this.markSynced();
    const needed = this.#filled + RECORD_HEADER_BYTES + MAX_RECORD_BYTES;
    if (needed > this.#buffer.length) {
      const grown = Buffer.alloc(Math.max(needed, this.#buffer.length * 2));
      this.#buffer.copy(grown, 0, 0, this.#filled);
      this.#buffer = grown;
    }
    this.#sequence = (this.#sequence + 1) >>> 0;
    this.#filled = put(record, this.#sequence, this.#buffer, this.#filled);
  }

  /** Writes what was gathered. @throws the host's error; everything is still there for another try. */
  write(): void {
    for (let done = 0; done < this.#filled;) {
      done += this.host.write(this.#fd, [this.#buffer.subarray(done, this.#filled)], this.#length + done);
    }
    this.#written = this.#sequence;
    this.#length += this.#filled;
    this.#filled = 0;
    if (this.#buffer.length > 4 * JOURNAL_BUFFER_BYTES) this.#buffer = Buffer.alloc(64 * 1024);
  }

  /** @throws the host's error. */
  sync(): void {
    this.host.sync(this.#fd);
    this.#synced = this.#written;
  }

  /** The same while everything else goes on: for what has been written by now. @throws the host's error. */
  async syncLater(): Promise<void> {
    const written = this.#written;
    const fd = this.#fd;
    await this.host.syncLater(this.path);
    // Compacted meanwhile, it has other numbers, and is durable.
    if (fd === this.#fd) this.#synced = written;
  }

  /** Everything appended must have been written. @throws the host's error; the old file is still the journal then. */
  compact(records: Iterable<MetadataRecord>): void {
    this.#replace(records);
  }

  /** Compaction has failed: it is not tried again before the journal is twice as long. */
  postponeCompaction(): void {
    this.#snapshotBytes = Math.max(this.#snapshotBytes, (2 * this.#length) / COMPACT_RATIO);
  }

  close(): void {
    if (this.#fd >= 0) this.host.close(this.#fd);
    this.#fd = -1;
  }

  #replace(records: Iterable<MetadataRecord>): void {
    const { host } = this;
    const fresh = `${this.path}.new`;
    const fd = host.open(fresh, true);
    let length = 0;
    let sequence = 0;
    try {
      const bytes = Buffer.alloc(JOURNAL_BUFFER_BYTES + RECORD_HEADER_BYTES + MAX_RECORD_BYTES);
      let filled = header().copy(bytes);
      const flush = (): void => {
        for (let done = 0; done < filled;)
          done += host.write(fd, [bytes.subarray(done, filled)], length + done);
        length += filled;
        filled = 0;
      };
      for (const record of records) {
        filled = put(record, ++sequence, bytes, filled);
        if (filled >= JOURNAL_BUFFER_BYTES) flush();
      }
      // All of it is durable before it has the journal's name.
      const synced = { kind: 'synced', sequence } as const;
      filled = put(synced, ++sequence, bytes, filled);
      flush();
      host.sync(fd);
    } catch (error) {
      host.close(fd);
      host.remove(fresh);
      throw error;
    }
    host.rename(fresh, this.path);
    if (this.#fd >= 0) host.close(this.#fd);
    this.#fd = fd;
    host.syncFolder(dirname(this.path));
    this.#length = length;
    this.#snapshotBytes = length;
    this.#sequence = sequence;
    this.#written = sequence;
    this.#synced = 0;
  }

  #damaged(at: number, why: string): DrvsError {
    return new DrvsError('StateConflict', msg`${this.path} is damaged at byte ${at}: ${why}`, {
      hint: 'Restore the DRVM from a backup, or start it empty with `drvs drvm start NAME --fresh`.',
      details: { file: this.path, byte: at },
    });
  }
}

function put(record: MetadataRecord, sequence: number, bytes: Buffer, at: number): number {
  const payload = at + RECORD_HEADER_BYTES;
  const end = encodeRecord(record, bytes, payload);
  bytes.writeUInt16LE(MARK, at);
  bytes.writeUInt16LE(end - payload, at + 2);
  bytes.writeUInt32LE(sequence, at + 4);
  bytes.writeUInt32LE(crc32c(bytes, payload, end, crc32c(bytes, at, at + 8)), at + 8);
  return end;
}
