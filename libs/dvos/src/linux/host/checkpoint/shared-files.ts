/** What CRIU's tables say about the files in `/home`, which all nodes share. Field numbers are from CRIU's images/*.proto. */
import { posix } from 'node:path';
import { SHARE_FILES } from '../share-view.js';
import {
  editEntries,
  entriesOf,
  find,
  integerIn,
  type Message,
  messagesIn,
  recordsOf,
  tableOf,
  textIn,
} from './criu-tables.js';

export const HOME = '/home/';
const FILE = { regular: 3, inotify: 13, unixSocket: 16 };
const REGULAR = { id: 1, name: 6, size: 8, buildId: 11 };
const REMAP = { originalId: 1, remapId: 2, type: 3 };
const REMAP_LINKED = 0;
const INOTIFY = { watch: 5, mask: 3, handle: 7, path: 4 };
const SOCKET = { name: 11, folder: 14, isDeleted: 15 };
const PIPE_DATA = { inode: 1, bytes: 2 };

const filesOf = (files: Buffer, kind: number): Message[] =>
  entriesOf(files).flatMap((entry) => messagesIn(entry, kind));
const isInHome = (file: Message): boolean => textIn(file, REGULAR.name).startsWith(HOME);

/**
 * CRIU refuses to reopen a file whose size has changed. But other tasks may write during a move, and a task goes on writing
 * after a periodic checkpoint, so the sizes are removed from files.img. Programs and libraries keep theirs.
 * The files that show a task its slice differ from node to node.
 * @throws RangeError if the table is malformed
 */
export const withoutSharedSizes = (files: Buffer, siteFolders: readonly string[] = []): Buffer =>
  editEntries(files, FILE.regular, (file) =>
    ((isInHome(file) || siteFolders.some((folder) => textIn(file, REGULAR.name).startsWith(`${folder}/`))) &&
      !find(file, REGULAR.buildId)) ||
    SHARE_FILES.includes(textIn(file, REGULAR.name))
      ? file.filter(({ number }) => number !== REGULAR.size)
      : file,
  );

/**
 * CRIU restores a deleted file under a temporary name, and fails if a restore that was killed has left that behind.
 * @returns those names
 */
export function temporaryNames(files: Buffer, remaps: Buffer): string[] {
  const names = new Map(
    filesOf(files, FILE.regular).map((file) => [integerIn(file, REGULAR.id), textIn(file, REGULAR.name)]),
  );
  return entriesOf(remaps).flatMap((remap) => {
    const name = names.get(integerIn(remap, REMAP.originalId)) ?? '';
    return name.startsWith(HOME) ? [`${name}.cr.${integerIn(remap, REMAP.remapId).toString(16)}.ghost`] : [];
  });
}

/** The files that a restore opens by the name that the task knows, and those that it opens by a link that the dump has made. */
export function reopenedNames(files: Buffer, remaps: Buffer): { direct: string[]; links: string[] } {
  const all = entriesOf(remaps);
  const remapped = new Set(all.map((remap) => integerIn(remap, REMAP.originalId)));
  const linked = all.filter((remap) => integerIn(remap, REMAP.type) === REMAP_LINKED);
  const linkIds = new Set(linked.map((remap) => integerIn(remap, REMAP.remapId)));
  const names = { direct: [] as string[], links: [] as string[] };
  for (const file of filesOf(files, FILE.regular).filter(isInHome)) {
    const id = integerIn(file, REGULAR.id);
    if (!remapped.has(id)) names[linkIds.has(id) ? 'links' : 'direct'].push(textIn(file, REGULAR.name));
  }
  return names;
}

/** The inotify watches, wherever they are. */
export const watchesOf = (files: Buffer): { path: string; mask: number }[] =>
  filesOf(files, FILE.inotify)
    .flatMap((inotify) => messagesIn(inotify, INOTIFY.watch))
    .map((watch) => ({
      path: posix.resolve('/', textIn(messagesIn(watch, INOTIFY.handle)[0] ?? [], INOTIFY.path)),
      mask: integerIn(watch, INOTIFY.mask),
    }));

/** The paths that Unix sockets are bound to. */
export function socketPaths(files: Buffer, folders: readonly string[] = ['/home']): string[] {
  const paths = filesOf(files, FILE.unixSocket).flatMap((socket) => {
    const [name] = textIn(socket, SOCKET.name).split('\0');
    if (!name || integerIn(socket, SOCKET.isDeleted)) return [];
    return posix.resolve('/', textIn(socket, SOCKET.folder), name);
  });
  return [...new Set(paths)].filter((path) => folders.some((folder) => path.startsWith(`${folder}/`)));
}

/** fifo-data.img without the unread data of these FIFOs. CRIU keeps 32 bits of an inode's number. */
export function withoutFifoData(table: Buffer, inodes: readonly string[]): Buffer {
  const ids = new Set(inodes.map((inode) => Number(BigInt.asUintN(32, BigInt(inode)))));
  const records = recordsOf(table, (entry) => integerIn(entry, PIPE_DATA.bytes));
  const kept = records.filter(({ entry }) => !ids.has(integerIn(entry, PIPE_DATA.inode)));
  return tableOf(
    table,
    kept.map(({ bytes }) => bytes),
  );
}
