/** Unpacks a backup into a staging directory that no guest can reach. It follows no link, so an archive cannot leave it. */

import { type FileHandle, link } from 'node:fs/promises';
import { type ArchiveBatch, type ArchiveEntry, DrvsError, type Localizable, msg } from '@drvs/contracts';
import { mapAcls, writeAcls } from './archive-acls.js';
import { writeAttributes } from './archive-attributes.js';
import { type Owners, restoredGidOf, restoredUidOf } from './archive-owners.js';
import { BatchWriter } from './batch-writer.js';
import { codeOf, type Directory, DirectoryStack, writeAt } from './directory.js';
import type { FileCalls } from './file-calls.js';
import type { HomeUsage } from './home-usage.js';
import { HOME } from './lookup.js';

/** Runs of zeros of this size become holes. */
const BLOCK_BYTES = 4_096;
const ZEROS = Buffer.alloc(BLOCK_BYTES);

export class HomeImport {
  /** What is being written, for error messages. */
  path = `/${HOME}`;
  readonly #stack: DirectoryStack;
  /** The entries of the stack's directories, whose modes and times are set when they are complete. */
  readonly #entered: ArchiveEntry[] = [];
  #file: { handle: FileHandle; entry: ArchiveEntry; name: string; offset: number } | null = null;
  readonly #smallFiles = new BatchWriter<ArchiveEntry>((error, entry) => {
    this.path = `/${entry.path}`;
    return explain(error, entry);
  });
  #bytes = 0;
  #hasHome = false;
  #withoutAttributes = 0;

  /** @param countsHoles the DRVM's limit applies to the length of its files */
  constructor(
    private readonly staging: Directory,
    private readonly usage: HomeUsage,
    private readonly owners: Owners,
    private readonly countsHoles: boolean,
    private readonly attributeCalls: FileCalls | undefined,
  ) {
    this.#stack = new DirectoryStack(staging);
  }

  async write({ pieces, body }: ArchiveBatch): Promise<void> {
    let at = 0;
    for (const { entry, offset, length } of pieces) {
      this.path = `/${entry.path}`;
      const bytes = body.subarray(at, at + length);
      at += length;
      if (bytes.length !== length || offset + length > entry.size) throw malformed(entry);
      try {
        if (offset === 0 && isPlainFile(entry, bytes)) await this.#addPlainFile(entry, bytes);
        else {
          if (offset === 0) await this.#create(entry);
          if (entry.kind === 'file') await this.#append(entry, offset, bytes);
        }
      } catch (error) {
        throw explain(error, entry);
      }
    }
    await this.#smallFiles.flush();
  }

  /** @returns warnings. @throws DrvsError when the archive is incomplete */
  async finish(): Promise<Localizable[]> {
    if (this.#file !== null || !this.#hasHome) throw malformed(this.#file?.entry ?? { path: HOME });
    await this.#leaveTo([]);
    return this.#withoutAttributes > 0
      ? [msg`files whose extended attributes the storage pool cannot hold: ${this.#withoutAttributes}`]
      : [];
  }

  async close(): Promise<void> {
    await using _staging = this.staging;
    await using _stack = this.#stack;
    await using _smallFiles = this.#smallFiles;
    await this.#file?.handle.close();
  }

  /** Makes the entry's directory the top of the stack. @returns its name there */
  async #goTo(entry: ArchiveEntry): Promise<string> {
    if (this.#file !== null) throw malformed(this.#file.entry);
    const parents = belowHome(entry.path);
    const name = parents.pop();
    await this.#leaveTo(parents);
    if (name === undefined || this.#stack.names.length !== parents.length) throw malformed(entry);
    return name;
  }

  async #addPlainFile(entry: ArchiveEntry, bytes: Uint8Array): Promise<void> {
    const name = await this.#goTo(entry);
    this.#count(bytes.length);
    const file = { bytes, mode: entry.mode, modifiedMs: modifiedMsOf(entry), owner: this.#ownerOf(entry) };
    this.#smallFiles.add(entry, this.#stack.top, name, file);
  }

  async #create(entry: ArchiveEntry): Promise<void> {
    if (entry.path === '' || entry.path === HOME) {
      if (entry.kind !== 'directory' || this.#file !== null) throw malformed(entry);
      this.#hasHome ||= entry.path === HOME;
      return;
    }
    const name = await this.#goTo(entry);
    const { top } = this.#stack;
    if (entry.kind === 'file')
      this.#file = { handle: await top.createFile(name, 0o600), entry, name, offset: 0 };
    else if (entry.kind === 'link') await this.#link(name, entry);
    else if (entry.kind === 'symlink') {
      await top.createSymlink(name, entry.target);
      await this.#setAttributes(name, entry);
    } else {
      await top.createDirectory(name);
      await this.#stack.push(name, 'write');
      this.#entered.push(entry);
    }
  }

  async #link(name: string, entry: ArchiveEntry): Promise<void> {
    await this.#smallFiles.flush();
    const parents = belowHome(entry.target);
    const first = parents.pop() ?? '';
    await using stack = new DirectoryStack(this.staging);
    const directory = await stack.moveTo(parents, 'read');
    const stats = await directory.stat(first);
    if (!stats?.isFile()) throw malformed(entry);
    if (this.countsHoles) this.#count(Number(stats.size));
    await link(directory.pathOf(first), this.#stack.top.pathOf(name));
  }

  async #append(entry: ArchiveEntry, offset: number, bytes: Uint8Array): Promise<void> {
    const file = this.#file;
    if (file?.entry.path !== entry.path || file.offset > offset) throw malformed(entry);
    if (this.countsHoles) this.#count(offset + bytes.length - file.offset);
    for (const [from, to] of dataRanges(bytes)) {
      if (!this.countsHoles) this.#count(to - from);
      await writeAt(file.handle, offset + from, bytes.subarray(from, to));
    }
    file.offset = offset + bytes.length;
    if (file.offset < file.entry.size) return;
    await file.handle.truncate(file.offset);
    await file.handle.close();
    this.#file = null;
    await this.#setAttributes(file.name, file.entry);
  }

  async #leaveTo(parents: readonly string[]): Promise<void> {
    const { names } = this.#stack;
    while (names.some((name, at) => name !== parents[at])) {
      const name = names.at(-1)!;
      await this.#smallFiles.flush();
      await this.#stack.pop();
      await this.#setAttributes(name, this.#entered.pop()!);
    }
  }

  async #setAttributes(name: string, entry: ArchiveEntry): Promise<void> {
    const { mode } = entry;
    const { calls } = this.owners;
    const owner = this.#ownerOf(entry);
    const { top } = this.#stack;
    const userOf = (id: number): number => restoredUidOf(this.owners, id);
    const groupOf = (id: number): number => restoredGidOf(this.owners, id);
    // First, as the mode may forbid it.
    if (entry.attributes && entry.kind !== 'symlink') {
      await using inode = await top.hold(name);
      if (!this.attributeCalls || !(await writeAttributes(this.attributeCalls, inode, entry.attributes)))
        this.#withoutAttributes++;
    }
    if (owner) await top.setOwner(name, ...owner);
    await top.setAttributes(name, mode, modifiedMsOf(entry));
    if (!calls || entry.kind === 'symlink' || !(entry.acl || entry.defaultAcl)) return;
    await using inode = await top.hold(name);
    await writeAcls(calls, inode, { mode, ...mapAcls(entry, userOf, groupOf) });
  }

  #ownerOf({ uid, gid }: ArchiveEntry): [uid: number, gid: number] | undefined {
    const { owners } = this;
    return owners.firstUid === undefined
      ? undefined
      : [restoredUidOf(owners, uid), restoredGidOf(owners, gid)];
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    requireWithinDisk(this.usage, this.#bytes);
  }
}

export function requireWithinDisk({ limitBytes }: HomeUsage, bytes: number): void {
  if (bytes <= limitBytes) return;
  throw new DrvsError(
    'InsufficientResources',
    msg`the backup has more than the ${limitBytes} bytes of the DRVM's disk`,
    {
      hint: 'Give the DRVM more disk (`drvs drvm resize`), or restore it as a new one (--as NAME --disk SIZE).',
    },
  );
}

const modifiedMsOf = ({ modifiedMs, modifiedNanos }: ArchiveEntry): number =>
  modifiedMs + Math.floor(modifiedNanos / 1_000) / 1_000;

/** Whether `bytes` are a whole file that has no holes, extended attributes or ACL. */
function isPlainFile({ kind, size, attributes, acl, defaultAcl }: ArchiveEntry, bytes: Uint8Array): boolean {
  if (kind !== 'file' || bytes.length !== size || attributes || acl || defaultAcl) return false;
  const [from, to] = dataRanges(bytes).next().value ?? [0, 0];
  return from === 0 && to === size;
}

const explain = (error: unknown, entry: ArchiveEntry): unknown =>
  ['EEXIST', 'EINVAL', 'ENOENT', 'ENOTDIR'].includes(codeOf(error)) ? malformed(entry) : error;

function* dataRanges(bytes: Uint8Array): Generator<[from: number, to: number]> {
  let from = 0;
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const block = bytes.subarray(at, at + BLOCK_BYTES);
    if (!ZEROS.subarray(0, block.length).equals(block)) continue;
    if (from < at) yield [from, at];
    from = at + BLOCK_BYTES;
  }
  if (from < bytes.length) yield [from, bytes.length];
}

function belowHome(path: string): string[] {
  const [top, ...names] = path.split('/');
  if (top === HOME) return names;
  throw new DrvsError('InvalidInput', msg`the backup has /${path.slice(0, 200)}, which is outside /home`, {
    hint: 'It is a backup of another kind of DRVM. Restore it as a new one (--as NAME), and copy the files.',
  });
}

const malformed = ({ path }: { path: string }): DrvsError =>
  new DrvsError('InvalidInput', msg`the archive is malformed at /${path.slice(0, 200)}`);
