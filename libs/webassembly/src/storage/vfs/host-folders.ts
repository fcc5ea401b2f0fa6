/** Folders of hosts that the DRVM has been given, to be read: their files are where they are, and VFS asks for them. */
import { EIO, ENODEV, type Endpoint, Message, SUSPENDED, SYSTASK } from '@drvs/drvmm-core';
import { z } from 'zod';
import {
  FOLDER_ANNOUNCE,
  FOLDER_LIST,
  FOLDER_READ,
  FOLDER_REPLY,
  FolderEntry,
  FolderNames,
  FolderPage,
  type FolderRequest,
  parseAs,
  putFolderRequest,
  REQUEST,
  STATUS,
} from '../../abi/folder-protocol.js';
import type { ServerPort } from '../../abi/server.js';
import { EISDIR, OK } from '../../abi/statuses.js';
import { FILE_DIRECTORY } from '../../abi/vfs-calls.js';
import { AWAITS_NAMES, Inode } from './inode.js';
import type { VfsState } from './state.js';
import type { WaitingCalls } from './waiting-calls.js';

/** What is known of a directory serves others for so long; who asks later gets what is so then. */
const FRESH_MS = 1_000;
/** Names that are kept, of all directories together: beyond that, those of directories that nobody has open go. */
const MAX_CACHED_NAMES = 65_536;
/** A lost primary may have sent this many requests that its successor does not know of; their replies must not match. */
const REQUESTS_AHEAD = 2 ** 16;
/** Their numbers are beyond those of /proc, and made of the host's, so that they survive a switchover. */
const FIRST_IMPORTED = 2 ** 49;

/** A folder, on the node of the container with this index. */
export interface Folder {
  /** NODE/NAME */
  readonly name: string;
  readonly index: number;
  /** Its container is unreachable: every request gives EIO. */
  isLost: boolean;
}

/** A file or directory in a folder of a host. */
export class ImportedInode extends Inode {
  /** Of directories: when the names came that `entries` has, and with what status. */
  namedAt = Number.NEGATIVE_INFINITY;
  namedStatus = OK;

  constructor(
    readonly folder: Folder,
    readonly path: readonly string[],
    { kind, mode, inode, size, modifiedMs, target }: Omit<FolderEntry, 'name'>,
  ) {
    super(FIRST_IMPORTED + (inode % FIRST_IMPORTED), kind, mode, 0, target, modifiedMs);
    this.size = size;
    this.links = 1;
  }

  get hostInode(): number {
    return this.number - FIRST_IMPORTED;
  }

  /** As the host reports it now. */
  learn({ mode, size, modifiedMs }: Pick<FolderEntry, 'mode' | 'size' | 'modifiedMs'>): void {
    this.mode = mode;
    this.size = size;
    this.modifiedMs = modifiedMs;
    this.changedMs = modifiedMs;
  }

  override namesSince(since: number): number {
    return this.namedAt < since ? AWAITS_NAMES : this.namedStatus;
  }
}

/** Names of a directory that are on their way, page by page. */
interface Listing {
  readonly directory: ImportedInode;
  readonly found: FolderEntry[];
}

interface Reading {
  readonly folder: Folder;
  readonly reader: Endpoint;
  /** File and place: the call that is made again must be the same. */
  readonly key: string;
  outcome: Uint8Array | number;
}

/** A request that has no reply yet. */
interface Asked {
  readonly for: Listing | Reading;
  readonly kind: number;
  readonly request: FolderRequest;
}

export interface HostFoldersHost {
  readonly port: ServerPort;
  readonly waiting: WaitingCalls;
  /** Mounts the folder under its name. */
  plugged(name: string, root: Inode): void;
  unplugged(name: string): void;
}

export const FoldersHandover = z.object({
  folders: z.array(z.object({ name: z.string(), index: z.int(), isLost: z.boolean().default(false) })),
  nextRequest: z.int(),
});

/** An open file, for the next primary. */
export const ImportedFile = z.object({
  folder: z.string(),
  path: z.array(z.string()),
  about: FolderEntry,
});
export type ImportedFile = z.infer<typeof ImportedFile>;

/**
 * Calls that need what VFS does not know yet wait, and are made again when it has come (waiting-calls):
 *
 *   process ──OPEN a/b──▶ VFS ──FOLDER_LIST a──▶ system task of the node ──▶ host
 *           ◀── again ◀── names of a ◀──FOLDER_REPLY──┘
 */
export class HostFolders {
  readonly #folders = new Map<string, Folder>();
  /** By request. */
  readonly #asked = new Map<number, Asked>();
  readonly #readings = new Map<Endpoint, Reading>();
  /** Since when a caller has waited: names that have come since are new enough for it, however long all of them take. */
  readonly #since = new Map<Endpoint, number>();
  /** Directories with names, those first whose came first. */
  readonly #named = new Set<ImportedInode>();
  #namesKept = 0;
  /** Numbers are never reused, even by the next primary: replies to the former one may still be in flight. */
  #next = 1;
  readonly #message = new Message();

  constructor(private readonly host: HostFoldersHost) {}

  /** @returns whether the message was about folders. */
  take(message: Message, data: Uint8Array): boolean {
    const { type, source, words } = message;
    if (type !== FOLDER_REPLY && type !== FOLDER_ANNOUNCE) return false;
    const index = SYSTASK(0) - source;
    // Processes have no such call.
    if (index < 0) return false;
    if (type === FOLDER_ANNOUNCE) this.#announced(index, parseAs(FolderNames, data) ?? []);
    else this.#replied(index, words[REQUEST]!, words[STATUS]!, data);
    return true;
  }

  nodeLost(index: number): void {
    for (const folder of this.#folders.values()) {
      if (folder.index !== index) continue;
      folder.isLost = true;
      this.#fail(folder, EIO);
    }
    this.host.waiting.revive();
  }

  nodeLeft(index: number): void {
    this.#announced(index, []);
    this.host.waiting.revive();
  }

  #announced(index: number, names: readonly string[]): void {
    for (const folder of [...this.#folders.values()]) {
      if (folder.index !== index) continue;
      folder.isLost = false;
      if (names.includes(folder.name)) continue;
      this.#folders.delete(folder.name);
      this.host.unplugged(folder.name);
      this.#fail(folder, ENODEV);
    }
    for (const name of names) if (!this.#folders.has(name)) this.#plug({ name, index, isLost: false });
    // It may have replied to a primary that was no longer there.
    for (const [number, asked] of this.#asked)
      if (folderOf(asked.for).index === index) this.#send(number, asked);
  }

  #plug(folder: Folder): void {
    this.#folders.set(folder.name, folder);
    this.host.plugged(folder.name, directoryAt(folder, []));
  }

  #replied(index: number, request: number, status: number, data: Uint8Array): void {
    const asked = this.#asked.get(request)?.for;
    if (asked === undefined || folderOf(asked).index !== index) return;
    this.#asked.delete(request);
    if ('reader' in asked) {
      this.#hasRead(asked, status === OK ? data.slice() : status);
      return;
    }
    const page = status === OK ? parseAs(FolderPage, data) : undefined;
    if (page !== undefined) asked.found.push(...page.entries);
    const last = page?.entries.at(-1);
    if (page !== undefined && !page.isLast && last !== undefined) this.#list(asked, last.name);
    else this.#hasNames(asked, page === undefined && status === OK ? EIO : status);
  }

  #hasRead(reading: Reading, outcome: Uint8Array | number): void {
    reading.outcome = outcome;
    this.host.waiting.changed(reading);
  }

  #hasNames({ directory, found }: Listing, status: number): void {
    this.#forgetNames(directory);
    directory.namedStatus = status;
    directory.namedAt = this.host.port.now();
    if (status === OK) this.#keepNames(directory, found);
    this.host.waiting.changed(directory);
  }

  /** Files that are the same as before keep what is known of them, and their places in listings. */
  #keepNames(directory: ImportedInode, found: readonly FolderEntry[]): void {
    const entries = directory.entries!;
    const names = new Set(found.map(({ name }) => name));
    for (const { name } of [...entries.values()]) if (!names.has(name)) entries.remove(name);
    for (const { name, ...about } of found) {
      const entry = entries.get(name);
      const known = entry?.inode as ImportedInode | undefined;
      if (known?.hostInode === about.inode && known.kind === about.kind && known.target === about.target) {
        known.learn(about);
        continue;
      }
      const inode = new ImportedInode(directory.folder, [...directory.path, name], about);
      if (inode.entries) inode.parent = directory;
      if (entry) entry.inode = inode;
      else entries.add(name, inode);
    }
    this.#named.add(directory);
    this.#namesKept += found.length;
    for (const other of this.#named) {
      if (this.#namesKept <= MAX_CACHED_NAMES) break;
      if (other !== directory && other.opens === 0) this.#dropNames(other);
    }
  }

  /** (Who lists an open directory must find its place in it again.) */
  #dropNames(directory: ImportedInode): void {
    this.#forgetNames(directory);
    directory.namedAt = Number.NEGATIVE_INFINITY;
    if (directory.opens > 0) return;
    for (const { name } of [...directory.entries!.values()]) directory.entries!.remove(name);
  }

  #forgetNames(directory: ImportedInode): void {
    if (this.#named.delete(directory)) this.#namesKept -= directory.entries!.size;
  }

  /** Fails all pending requests to the folder. */
  #fail(folder: Folder, status: number): void {
    for (const [number, { for: asked }] of [...this.#asked]) {
      if (folderOf(asked) !== folder) continue;
      this.#asked.delete(number);
      if ('reader' in asked) this.#hasRead(asked, status);
      else this.#hasNames(asked, status);
    }
  }

  /** How new names must be for this caller. */
  since(caller: Endpoint): number {
    return this.#since.get(caller) ?? this.host.port.now() - FRESH_MS;
  }

  awaitNames(directory: ImportedInode, request: Message, data: Uint8Array): void {
    const { waiting, port } = this.host;
    const { source } = request;
    if (!this.#since.has(source)) this.#since.set(source, port.now());
    waiting.add(directory, request, data);
    for (const { for: asked } of this.#asked.values())
      if ('found' in asked && asked.directory === directory) return;
    const listing = { directory, found: [] };
    const refusal = this.#refusal(directory.folder);
    if (refusal === OK) this.#list(listing, '');
    else this.#hasNames(listing, refusal);
  }

  /** @returns bytes, none at the end; a negative status, or SUSPENDED. */
  read(
    inode: ImportedInode,
    offset: number,
    length: number,
    request: Message,
    data: Uint8Array,
  ): Uint8Array | number {
    const { source } = request;
    const key = `${inode.number} ${offset} ${length}`;
    const known = this.#readings.get(source);
    if (known?.key === key && known.outcome !== SUSPENDED) return known.outcome;
    const { folder, path, hostInode } = inode;
    const refusal = this.#refusal(folder);
    if (refusal !== OK) return refusal;
    const reading = { folder, reader: source, key, outcome: SUSPENDED };
    this.#readings.set(source, reading);
    this.host.waiting.add(reading, request, data);
    this.#ask(FOLDER_READ, reading, {
      folder: folder.name,
      path: [...path],
      inode: hostInode,
      offset,
      length,
    });
    return SUSPENDED;
  }

  /** The caller has its reply, or waits no longer. */
  gone(caller: Endpoint): void {
    if (this.#since.size > 0) this.#since.delete(caller);
    if (this.#readings.size > 0) this.#readings.delete(caller);
  }

  /** Forgets all requests and names, as on a new primary. */
  forget(): void {
    this.#next = (this.#next + REQUESTS_AHEAD) % 2 ** 30;
    this.#asked.clear();
    this.#readings.clear();
    this.#since.clear();
    for (const directory of [...this.#named]) this.#dropNames(directory);
  }

  #refusal(folder: Folder): number {
    if (this.#folders.get(folder.name) !== folder) return ENODEV;
    return folder.isLost ? EIO : OK;
  }

  #list(listing: Listing, after: string): void {
    const { folder, path } = listing.directory;
    this.#ask(FOLDER_LIST, listing, { folder: folder.name, path: [...path], after });
  }

  #ask(kind: number, wanted: Listing | Reading, request: FolderRequest): void {
    const number = this.#next++;
    const asked = { for: wanted, kind, request };
    this.#asked.set(number, asked);
    this.#send(number, asked);
  }

  #send(number: number, { for: wanted, kind, request }: Asked): void {
    putFolderRequest(this.#message, kind, number);
    const to = SYSTASK(folderOf(wanted).index);
    this.host.port.post(to, this.#message, Buffer.from(JSON.stringify(request)));
  }

  handover(): z.infer<typeof FoldersHandover> {
    return { folders: [...this.#folders.values()], nextRequest: this.#next };
  }

  restore({ folders, nextRequest }: z.infer<typeof FoldersHandover>): void {
    this.#next = nextRequest;
    for (const folder of folders) this.#plug({ ...folder });
  }

  /** A file that was open at the former primary. */
  reopened({ folder: name, path, about }: ImportedFile): Inode {
    // If its folder is gone, each call on the file fails.
    const folder = this.#folders.get(name) ?? { name, index: 0, isLost: true };
    const inode = new ImportedInode(folder, path, about);
    if (inode.entries) inode.parent = directoryAt(folder, path.slice(0, -1));
    return inode;
  }
}

const folderOf = (asked: Listing | Reading): Folder =>
  'reader' in asked ? asked.folder : asked.directory.folder;

/** One of which nothing is known yet. */
function directoryAt(folder: Folder, path: readonly string[]): ImportedInode {
  const about = { kind: FILE_DIRECTORY, mode: 0o555, inode: 0, size: 0, modifiedMs: 0, target: '' };
  const directory = new ImportedInode(folder, path, about);
  directory.parent = path.length === 0 ? directory : directoryAt(folder, path.slice(0, -1));
  return directory;
}

export function describeImported(file: ImportedInode): ImportedFile {
  const { folder, path, kind, mode, size, modifiedMs, target, hostInode: inode } = file;
  const about = { name: path.at(-1) ?? '', kind, mode, inode, size, modifiedMs, target };
  return { folder: folder.name, path: [...path], about };
}

/** Reads into what rides. @returns bytes, 0 at the end, a negative status, or SUSPENDED. */
export function readImported(
  vfs: VfsState,
  inode: ImportedInode,
  position: number,
  length: number,
  request: Message,
  data: Uint8Array,
): number {
  if (inode.entries) return EISDIR;
  const outcome = vfs.folders.read(inode, position, length, request, data);
  if (typeof outcome === 'number') return outcome;
  if (outcome.length > 0) vfs.ride = outcome;
  return outcome.length;
}
