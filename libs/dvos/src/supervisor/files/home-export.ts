/** Reads /home for a backup while programs go on writing. There is no snapshot, so it warns of what changed as it was read. */

import type { BigIntStats } from 'node:fs';
import {
  ARCHIVE_BATCH_BYTES,
  ARCHIVE_BATCH_PIECES,
  type ArchiveBatch,
  type ArchiveEntry,
  type ArchivePiece,
  capabilitiesOf,
  DrvsError,
  type ExportedBatch,
  type KnownFiles,
  type Localizable,
  MAX_ARCHIVE_PATH_LENGTH,
  MAX_ATTRIBUTES_LENGTH,
  MAX_OPEN_LINKS,
  msg,
  TASK_UID,
  textLengthOf,
  textsFields,
} from '@drvs/contracts';
import { mapAcls, readAcls } from './archive-acls.js';
import { readAttributes } from './archive-attributes.js';
import { archiveGidOf, archiveUidOf, type Owners } from './archive-owners.js';
import { BatchReader, type OpenedFile } from './batch-reader.js';
import type { ChangeFilter } from './change-filter.js';
import { Directory, type Inode, modeOf, readAt, unless } from './directory.js';
import type { FileCalls } from './file-calls.js';
import { kindOf, modifiedMsOf } from './file-operations.js';
import { HOME, type HomeFolder } from './lookup.js';
import type { OpenSparse } from './sparse-file.js';

/** Two of them fit into a batch with their names. */
const PIECE_BYTES = 240 * 1_024;
/** An incremental export examines this many names at once, and reads the small files among them. */
const NAMES_AT_ONCE = 128;
const SMALL_FILE_BYTES = 32 * 1_024;
const MAX_WARNINGS = 20;
const NO_BYTES = new Uint8Array(0);

const NEEDS_KNOWN = Symbol('the walk waits for the next page of known files');
const gone = unless('ENOENT', 'ENOTDIR', 'EINVAL', 'ESTALE');

type Piece = Omit<ArchivePiece, 'length'> & { bytes: Uint8Array };
type Walk = AsyncGenerator<Piece | typeof NEEDS_KNOWN, void>;
/** The only piece of a file, if it has no other name before this one. */
type WholeFile = { piece: Piece; stats: BigIntStats };

export class HomeExport {
  /** What is being read, for error messages. */
  path = `/${HOME}`;
  readonly #pieces: Walk;
  readonly #firstNames = new Map<string, { path: string; namesLeft: number }>();
  readonly #warnings: Warning[] = [];
  #warningCount = 0;
  #next: Piece | undefined;
  #homeDevice = 0n;
  /** Of an incremental export. */
  #reader: BatchReader | undefined;

  readonly #owners: Owners;

  /**
   * @param filter makes the export incremental
   * @param openSparse leaves the holes of files out
   */
  constructor(
    home: HomeFolder,
    private readonly attributeCalls?: FileCalls,
    private readonly filter?: ChangeFilter,
    private readonly openSparse?: OpenSparse,
  ) {
    this.#owners = home;
    this.#pieces = this.#all(home);
  }

  /** Without pieces at the end, and then with the warnings. An incremental export may not get there, and warns at once. */
  async next(known?: KnownFiles): Promise<ArchiveBatch & ExportedBatch> {
    if (known) this.filter?.setKnown(known);
    const pieces: ArchivePiece[] = [];
    const parts: Uint8Array[] = [];
    const batch = (): ArchiveBatch & ExportedBatch => ({
      pieces,
      body: Buffer.concat(parts),
      ...(this.filter && warningFields(this.#warnings.splice(0))),
    });
    for (let room = ARCHIVE_BATCH_BYTES; pieces.length < ARCHIVE_BATCH_PIECES; this.#next = undefined) {
      const next = this.#next ?? (await this.#pieces.next()).value;
      if (next === NEEDS_KNOWN) return { ...batch(), needsKnown: true };
      if (!next) break;
      this.#next = next;
      this.filter?.noteSent();
      const { bytes, ...piece } = next;
      room -= bytes.length + textLengthOf(piece.entry);
      if (room < 0 && pieces.length > 0) break;
      pieces.push({ ...piece, length: bytes.length });
      parts.push(bytes);
    }
    if (pieces.length > 0) return batch();
    const more = this.#warningCount - MAX_WARNINGS;
    const rest = more > 0 ? [{ text: msg`and ${more} more`, isHarmless: false }] : [];
    return { pieces, body: NO_BYTES, ...warningFields([...this.#warnings, ...rest]) };
  }

  async close(): Promise<void> {
    await this.#pieces.return(undefined);
  }

  async *#all({ folder, owner }: HomeFolder): Walk {
    await using top = await Directory.open(folder, owner, 'read');
    if (!this.filter?.wasSent('')) yield whole({ ...this.#entryOf('', top.inode.stats), mode: 0o755 });
    await using home = await top.enter(HOME, 'read');
    this.#homeDevice = home.inode.stats.dev;
    await using reader = this.filter && new BatchReader();
    this.#reader = reader;
    yield* this.#directory(home, HOME);
  }

  async *#directory(directory: Directory, path: string): Walk {
    if (!this.filter?.wasSent(path)) {
      const entry = await this.#entryWithAcls(path, directory.inode);
      await this.#addAttributes(entry, directory.inode);
      yield whole(entry);
    }
    if (`/${path}` === capabilitiesOf('linux').uploadFolder) return;
    const unfinished = this.filter?.unfinishedIn(path);
    if (unfinished !== undefined) yield* this.#continueIn(directory, unfinished, `${path}/${unfinished}`);
    const names = (await directory.names()).filter((name) => !this.filter?.wasSent(`${path}/${name}`));
    let ahead: (WholeFile | undefined)[] = [];
    for (const [at, name] of names.entries()) {
      const child = `${path}/${name}`;
      while (this.filter?.needsKnown(child)) yield NEEDS_KNOWN;
      this.path = `/${child}`;
      if (this.filter && ahead.length === 0)
        ahead = await this.#readAhead(this.filter, directory, path, names.slice(at, at + NAMES_AT_ONCE));
      const file = ahead.shift();
      if (file) yield this.#asLink(file.piece.entry, file.stats) ?? file.piece;
      else yield* this.#entry(directory, name, child);
    }
    if (hasChanged(directory.inode.stats, await directory.inode.statNow().catch(unless('ENOENT', 'ESTALE'))))
      this.#warn(path, msg`had entries added, removed or renamed while it was read`);
  }

  async *#continueIn(parent: Directory, name: string, path: string): Walk {
    await using directory = await parent.enter(name, 'read').catch(gone);
    if (directory) yield* this.#directory(directory, path);
    else this.#warn(path, msg`was removed or renamed while it was read`);
  }

  /** One result for each of the first names. It is undefined unless that is an unchanged file or a small one. */
  async #readAhead(
    filter: ChangeFilter,
    parent: Directory,
    folder: string,
    next: readonly string[],
  ): Promise<(WholeFile | undefined)[]> {
    const names = next.filter((name) => !filter.needsKnown(`${folder}/${name}`));
    const results: (WholeFile | undefined)[] = [];
    const toOpen: { at: number; name: string; maxBytes?: number }[] = [];
    for (const [at, stats] of (await this.#reader!.stat(parent, names)).entries()) {
      const name = names[at]!;
      const unchanged = stats?.isFile() ? this.#unchanged(filter, `${folder}/${name}`, stats) : undefined;
      results.push(filter.isNfs ? undefined : unchanged);
      // An NFS client caches attributes, which hides another node's writes. Opening the file asks the server.
      if (unchanged && filter.isNfs) toOpen.push({ at, name });
      if (!unchanged && stats?.isFile() && stats.size <= SMALL_FILE_BYTES)
        toOpen.push({ at, name, maxBytes: SMALL_FILE_BYTES });
    }
    await this.#reader!.open(parent, toOpen, (opened) =>
      Promise.all(
        toOpen.map(async ({ at, name, maxBytes }, nth) => {
          const [file, path] = [opened[nth], `${folder}/${name}`];
          if (!file) return;
          results[at] = maxBytes
            ? await this.#small(filter, path, file)
            : this.#unchanged(filter, path, file.stats);
        }),
      ),
    );
    return results;
  }

  #unchanged(filter: ChangeFilter, path: string, stats: BigIntStats): WholeFile | undefined {
    const stamp = filter.knownStampOf(path, stats);
    if (stamp === undefined) return undefined;
    const entry = this.#entryOf(path, stats);
    return { piece: { ...whole(entry), stamp, isUnchanged: true, inode: this.#inodeOf(stats) }, stats };
  }

  async #small(filter: ChangeFilter, path: string, { stats, bytes, fd }: OpenedFile): Promise<WholeFile> {
    const inode = { stats, path: `/proc/self/fd/${fd}` };
    const entry = await this.#entryWithAcls(path, inode);
    await this.#addAttributes(entry, inode);
    return { piece: { entry, offset: 0, bytes, ...this.#versionOf(filter, path, stats) }, stats };
  }

  #versionOf(
    filter: ChangeFilter,
    path: string,
    stats: BigIntStats,
  ): Pick<Piece, 'stamp' | 'inodeNumber' | 'inode'> {
    return {
      stamp: filter.stampBeforeReading(path, stats),
      inodeNumber: String(stats.ino),
      inode: this.#inodeOf(stats),
    };
  }

  async *#entry(parent: Directory, name: string, path: string): Walk {
    await using inode = await parent.hold(name).catch(gone);
    const kind = inode && kindOf(inode.stats);
    await using directory = kind === 'directory' ? await parent.enter(name, 'read').catch(gone) : null;
    const target = kind === 'symlink' ? await parent.target(name).catch(gone) : null;
    if (directory) yield* this.#directory(directory, path);
    else if (target) yield whole({ ...this.#entryOf(path, inode!.stats), target });
    else if (kind === 'file') yield* this.#file(inode!, path);
    else if (inode && kind === null)
      this.#warn(path, msg`is a FIFO, socket or device, and was left out`, true);
    else this.#warn(path, msg`was removed or renamed before it was read`);
  }

  async *#file(inode: Inode, path: string): Walk {
    const entry = await this.#entryWithAcls(path, inode);
    const link = this.#asLink(entry, inode.stats);
    if (link) return yield link;
    await using file = await inode.open('read');
    await this.#addAttributes(entry, inode);
    // An NFS client has asked the server only now, so its earlier size may have been out of date.
    const stats = this.filter?.isNfs ? await file.stat({ bigint: true }) : inode.stats;
    if (stats !== inode.stats) Object.assign(entry, this.#entryOf(path, stats));
    const sparse = await this.openSparse?.(file, stats);
    if (sparse) Object.assign(entry, { size: sparse.size, sparseSize: entry.size });
    const version = this.filter && { ...this.#versionOf(this.filter, path, stats), mapHash: sparse?.mapHash };
    let offset = this.filter?.offsetOf(version!) ?? 0;
    do {
      const length = Math.min(PIECE_BYTES, entry.size - offset);
      let bytes = await (sparse ? sparse.read(offset, length) : readAt(file, offset, length));
      // It has shrunk. After the first piece, the archive has its size already.
      if (bytes.length < length && offset === 0) entry.size = bytes.length;
      else if (bytes.length < length) bytes = Buffer.concat([bytes], length);
      yield { entry, offset, bytes, ...version };
      offset += length;
    } while (offset < entry.size);
    if (hasChanged(stats, await inode.statNow().catch(unless('ENOENT', 'ESTALE'))))
      this.#warn(path, msg`changed while it was read, and its copy may be inconsistent`);
  }

  #entryOf(path: string, stats: BigIntStats): ArchiveEntry {
    return {
      ...entryOf(path, stats),
      uid: archiveUidOf(this.#owners, Number(stats.uid)),
      gid: archiveGidOf(this.#owners, Number(stats.gid)),
    };
  }

  async #entryWithAcls(path: string, inode: Pick<Inode, 'path' | 'stats'>): Promise<ArchiveEntry> {
    const owners = this.#owners;
    const acls = owners.calls ? await readAcls(owners.calls, inode) : {};
    return {
      ...this.#entryOf(path, inode.stats),
      ...mapAcls(
        acls,
        (uid) => archiveUidOf(owners, uid),
        (gid) => archiveGidOf(owners, gid),
      ),
    };
  }

  async #addAttributes(entry: ArchiveEntry, inode: Pick<Inode, 'path'>): Promise<void> {
    const attributes = this.attributeCalls && (await readAttributes(this.attributeCalls, inode));
    if (!attributes) return;
    if (JSON.stringify(attributes).length <= MAX_ATTRIBUTES_LENGTH) entry.attributes = attributes;
    else this.#warn(entry.path, msg`has extended attributes that are too large, and they were left out`);
  }

  #inodeOf({ dev, ino, nlink, size, mtimeNs }: BigIntStats): ArchivePiece['inode'] {
    if (nlink < 2n) return undefined;
    // An inode number alone may have been reused. The pool's device number differs between nodes.
    return { key: `${dev === this.#homeDevice ? '' : dev}:${ino}:${size}:${mtimeNs}`, names: Number(nlink) };
  }

  /** Undefined for the first name of a file. */
  #asLink(entry: ArchiveEntry, stats: BigIntStats): Piece | undefined {
    const inode = this.#inodeOf(stats);
    const target = inode ? this.#firstName(inode.key, inode.names, entry.path) : entry.path;
    if (target === entry.path) return undefined;
    return { ...whole({ ...entry, kind: 'link', target, size: 0 }), ...(this.filter && { inode }) };
  }

  #firstName(key: string, names: number, path: string): string {
    const first = this.#firstNames.get(key);
    if (first !== undefined && --first.namesLeft === 0) this.#firstNames.delete(key);
    if (first !== undefined) return first.path;
    if (this.#firstNames.size < MAX_OPEN_LINKS) this.#firstNames.set(key, { path, namesLeft: names - 1 });
    else this.#warn(path, msg`is a hard link, and was stored as a copy`, true);
    return path;
  }

  #warn(path: string, text: Localizable, isHarmless = false): void {
    if (this.#warningCount++ < MAX_WARNINGS)
      this.#warnings.push({ text: msg`/${path.slice(0, 300)} ${text}`, isHarmless });
  }
}

interface Warning {
  text: Localizable;
  /** The backup still has every byte of every file. */
  isHarmless: boolean;
}

const warningFields = (
  all: readonly Warning[],
): Pick<ExportedBatch, 'warnings' | 'warningTexts' | 'harmlessWarnings'> => ({
  ...textsFields(
    'warning',
    all.map(({ text }) => text),
  ),
  harmlessWarnings: all.filter(({ isHarmless }) => isHarmless).map(({ text }) => String(text)),
});

const whole = (entry: ArchiveEntry): Piece => ({ entry, offset: 0, bytes: NO_BYTES });

const hasChanged = (before: BigIntStats, after: BigIntStats | null): boolean =>
  before.mtimeNs !== after?.mtimeNs || before.size !== after.size;

/** Owners are stored as tasks see them, so a backup does not depend on the DRVM's host uids. */
function entryOf(path: string, stats: BigIntStats): ArchiveEntry {
  if (path.length > MAX_ARCHIVE_PATH_LENGTH) {
    throw new DrvsError(
      'InvalidInput',
      msg`/${path.slice(0, 200)}… is longer than ${MAX_ARCHIVE_PATH_LENGTH} characters`,
      { hint: 'Move or remove that directory; a backup cannot hold such a path.' },
    );
  }
  return {
    path,
    kind: kindOf(stats)!,
    target: '',
    size: stats.isFile() ? Number(stats.size) : 0,
    mode: modeOf(stats),
    uid: TASK_UID,
    gid: TASK_UID,
    modifiedMs: Math.floor(modifiedMsOf(stats)),
    modifiedNanos: stats.mtimeNs > 0n ? Number(stats.mtimeNs % 1_000_000n) : 0,
  };
}
