import { DevicesHandover, type Endpoint } from '@drvs/drvmm-core';
import { z } from 'zod';
import { Credentials } from '../../abi/credentials.js';
import { packEach } from '../../abi/server.js';
import { FILE_CHARACTER_DEVICE } from '../../abi/vfs-calls.js';
import { isAttached } from './attached-devices.js';
import { AttachmentsHandover } from './attachments.js';
import { type Descriptor, Filp, ProcessFiles } from './filedes.js';
import { describeImported, FoldersHandover, ImportedFile, ImportedInode } from './host-folders.js';
import { Inode } from './inode.js';
import { ROOT } from './inode-tree.js';
import { lock } from './lock.js';
import { openedPipe, Pipe, PipeInode } from './pipe.js';
import { isVirtual, TextInode } from './procfs.js';
import { packRam, RamContent, RamHandover, unpackRam } from './ramfs.js';
import { locksOf, setRanges } from './range-lock.js';
import { End, packSockets, SocketsHandover, unpackSockets } from './socket-handover.js';
import { type Socket, SocketInode } from './socket-table.js';
import type { VfsState } from './state.js';

/**
 * What VFS knows that its journal does not say: who has what open, and where; files without a name that are open; and
 * the cookies of open directories, so that a listing goes on where it was. It is sent to the next primary at
 * a switchover.
 */
const Orphan = z.object({
  number: z.int(),
  kind: z.int(),
  device: z.int().default(0),
  mode: z.int(),
  uid: z.int().default(0),
  gid: z.int().default(0),
  size: z.number(),
  /** Where the store has its bytes; if an older primary omits it, under its own number. */
  content: z.int().optional(),
  isInRam: z.boolean().optional(),
  parent: z.int().nullable(),
  times: z.tuple([z.number(), z.number(), z.number(), z.number(), z.number()]),
});

const Ranges = z.array(z.object({ from: z.number(), to: z.number(), kind: z.int() }));

/** Of a number of the tree, or 0 for a device without a name. */
const OpenFile = z.object({
  inode: z.int(),
  device: z.int(),
  flags: z.int(),
  minor: z.int(),
  position: z.number(),
  lock: z.int().default(0),
  ranges: Ranges.optional(),
  /** Of a pipe: its place in `pipes`. */
  pipe: z.int().optional(),
  /** Of a pipe that has become a connection. */
  end: End.nullish(),
  /** Of a socket: its place in `sockets`. */
  socket: z.int().optional(),
  /** Of a file of /proc: what it reads, base64; null for a directory there. */
  text: z.string().nullable().optional(),
  /** Of a file in a folder of a host. */
  imported: ImportedFile.optional(),
});

export const VfsHandover = z.object({
  nextInode: z.int(),
  orphans: z.array(Orphan),
  files: z.array(OpenFile),
  /** What is in each pipe, base64. */
  pipes: z.array(z.string()).default([]),
  sockets: SocketsHandover.optional(),
  processes: z.array(
    z.object({
      endpoint: z.int(),
      line: z.int(),
      umask: z.int().optional(),
      credentials: Credentials.optional(),
      most: z.int().optional(),
      isReplicated: z.boolean().optional(),
      /** Of the process itself: one of its descriptors of the file, and the parts. */
      locks: z.array(z.tuple([z.int(), Ranges])).optional(),
      /** Number, place in `files`, rights, inheriting rights, name (base64), whether it closes at exec, whether it is passed. */
      descriptors: z.array(
        z.tuple([
          z.int(),
          z.int(),
          z.int(),
          z.int(),
          z.string().nullable(),
          z.boolean().default(false),
          z.boolean().default(false),
        ]),
      ),
    }),
  ),
  directories: z.array(
    z.object({ inode: z.int(), nextCookie: z.int(), cookies: z.array(z.tuple([z.string(), z.int()])) }),
  ),
  ram: RamHandover.optional(),
  attachments: AttachmentsHandover.optional(),
  attached: DevicesHandover.optional(),
  folders: FoldersHandover.optional(),
});
export type VfsHandover = z.infer<typeof VfsHandover>;

/** `isDamaged`: what cannot be read is left out. */
export function packVfs(vfs: VfsState, isDamaged = false): VfsHandover {
  const places = new Map<Filp, number>();
  const inodes = new Set<Inode>();
  const pipes: Pipe[] = [];
  const sockets: Socket[] = [];
  const files: VfsHandover['files'] = [];
  const placeOf = (filp: Filp): number => {
    const known = places.get(filp);
    if (known !== undefined) return known;
    const { inode, flags, minor, position, lock } = filp;
    if (!(inode instanceof Inode)) throw new Error('an open file is damaged');
    places.set(filp, files.length);
    if (inode instanceof ImportedInode) {
      const imported = describeImported(inode);
      return files.push({ inode: 0, device: 0, flags, minor, position, lock, imported }) - 1;
    }
    if (isVirtual(inode)) {
      const text = inode instanceof TextInode ? Buffer.from(inode.bytes).toString('base64') : null;
      return files.push({ inode: 0, device: 0, flags, minor, position, lock, text }) - 1;
    }
    if (inode.number !== 0) inodes.add(inode);
    const ranges = filp.ranges.length > 0 ? [...filp.ranges] : undefined;
    const file = { inode: inode.number, device: inode.device, flags, minor, position, lock, ranges };
    if (inode instanceof SocketInode)
      return files.push({ ...file, socket: sockets.push(inode.socket) - 1 }) - 1;
    return (
      files.push(
        inode instanceof PipeInode ? { ...file, pipe: placeOfPipe(inode.pipe), end: filp.end } : file,
      ) - 1
    );
  };
  const placeOfPipe = (pipe: Pipe): number => {
    const place = pipes.indexOf(pipe);
    return place < 0 ? pipes.push(pipe) - 1 : place;
  };
  const packed = (process: ProcessFiles): VfsHandover['processes'][number] => ({
    endpoint: process.endpoint as number,
    line: process.line,
    umask: process.umask,
    credentials: process.credentials,
    most: process.maxOpen,
    ...(process.isReplicated && { isReplicated: true }),
    locks: packLocks(process),
    descriptors: [...process.numbers()].map((fd): VfsHandover['processes'][number]['descriptors'][number] => {
      const descriptor = process.find(fd, 0);
      if (typeof descriptor === 'number') throw new Error(`descriptor ${fd} is not there`);
      const { filp, rights, inheriting, preopenName, closesAtExec, isPassed = false } = descriptor;
      const name = preopenName === null ? null : Buffer.from(preopenName).toString('base64');
      return [fd, placeOf(filp), rights, inheriting, name, closesAtExec, isPassed];
    }),
  });
  const processes = packEach(vfs.processes.values(), packed, isDamaged);
  const packedSockets = packSockets(vfs.sockets, sockets, placeOfPipe);
  return {
    nextInode: vfs.tree.nextNumber,
    orphans: [...inodes].filter(({ links }) => links === 0).map(describeOrphan),
    files,
    pipes: pipes.map((pipe) => Buffer.from(pipe.content()).toString('base64')),
    sockets: packedSockets,
    processes,
    directories: [...inodes].flatMap(({ number, entries, links }) =>
      entries === null || links === 0
        ? []
        : [
            {
              inode: number,
              nextCookie: entries.nextCookie,
              cookies: [...entries.values()].map(({ name, cookie }): [string, number] => [name, cookie]),
            },
          ],
    ),
    ram: packRam(vfs.tree),
    attachments: vfs.attachments.handover(),
    attached: vfs.attached.registry.handover(),
    folders: vfs.folders.handover(),
  };
}

function packLocks(process: ProcessFiles): VfsHandover['processes'][number]['locks'] {
  if (process.locks.size === 0) return undefined;
  const fds = [...process.numbers()];
  return [...process.locks].map(([inode, { ranges }]) => [
    fds.find((fd) => (process.find(fd, 0) as Descriptor).filp.inode === inode)!,
    [...ranges],
  ]);
}

function describeOrphan(inode: Inode): VfsHandover['orphans'][number] {
  const { number, kind, device, mode, uid, gid, size, content, parent } = inode;
  const { accessMs, accessNanos, modifiedMs, modifiedNanos, changedMs } = inode;
  return {
    number,
    kind,
    device,
    mode,
    uid,
    gid,
    size,
    content,
    isInRam: inode.ram !== null,
    parent: parent?.number ?? null,
    times: [accessMs, accessNanos, modifiedMs, modifiedNanos, changedMs],
  };
}

/** Into a VFS whose tree has just been loaded. @throws Error when the two do not fit. */
export function unpackVfs(vfs: VfsState, handover: VfsHandover): void {
  const { tree } = vfs;
  tree.reserve(handover.nextInode);
  vfs.attachments.restore(handover.attachments ?? []);
  if (handover.attached !== undefined) vfs.attached.restore(handover.attached);
  if (handover.folders !== undefined) vfs.folders.restore(handover.folders);
  for (const orphan of handover.orphans) {
    const { number, kind, device, mode, uid, gid, size, content, parent, times } = orphan;
    const inode = new Inode(number, kind, mode, device, '', times[4]);
    inode.content = content ?? number;
    inode.uid = uid;
    inode.gid = gid;
    [inode.accessMs, inode.accessNanos, inode.modifiedMs, inode.modifiedNanos] = times;
    if (parent !== null) inode.parent = tree.get(parent) ?? tree.get(ROOT)!;
    if (orphan.isInRam) inode.ram = new RamContent();
    tree.adopt(inode, size);
  }
  if (handover.ram !== undefined) unpackRam(tree, handover.ram);
  const pipes = handover.pipes.map((content) => {
    const pipe = new Pipe(vfs.pipeMemory);
    pipe.write(Buffer.from(content, 'base64'));
    return new PipeInode(pipe, vfs.now());
  });
  const sockets = unpackSockets(
    vfs.sockets,
    handover.sockets,
    pipes.map(({ pipe }) => pipe),
  );
  const files = handover.files.map((file) => {
    const { inode: number, device, flags, minor, position, pipe, socket, text, imported } = file;
    let inode = number === 0 ? anonymousDevice(device) : tree.get(number);
    if (pipe !== undefined) inode = pipes[pipe];
    if (socket !== undefined) inode = new SocketInode(sockets[socket]!, vfs.now());
    if (text !== undefined) inode = vfs.proc.reopened(text);
    if (imported !== undefined) inode = vfs.folders.reopened(imported);
    if (inode === undefined) throw new Error(`inode ${number}, which is open, does not exist`);
    const filp = new Filp(inode, flags, minor);
    filp.position = position;
    if (file.end) {
      filp.end = file.end;
      vfs.pipeMemory.directEnds++;
      vfs.sockets.know(file.end);
    }
    if (file.lock !== 0) lock(vfs, filp, file.lock);
    setRanges(vfs, inode, filp, file.ranges ?? []);
    return filp;
  });
  for (const {
    endpoint,
    line,
    umask,
    credentials,
    most,
    isReplicated,
    locks,
    descriptors,
  } of handover.processes) {
    const process = new ProcessFiles(endpoint as Endpoint, line, vfs.descriptorRoom);
    process.umask = umask ?? process.umask;
    process.credentials = credentials ?? process.credentials;
    process.maxOpen = most ?? process.maxOpen;
    process.isReplicated = isReplicated ?? false;
    for (const [fd, place, rights, inheriting, name, closesAtExec, isPassed] of descriptors) {
      const filp = files[place];
      if (filp === undefined) throw new Error(`open file ${place} is not there`);
      if (filp.references === 0) {
        tree.opened(filp.inode);
        openedPipe(filp);
        if (isAttached(filp.inode.device)) vfs.attached.registry.reopened(filp.inode.device);
      }
      const preopenName = name === null ? null : new Uint8Array(Buffer.from(name, 'base64'));
      process.put(fd, { filp, rights, inheriting, preopenName, closesAtExec, isPassed });
    }
    for (const [fd, ranges] of locks ?? []) {
      const { inode } = (process.find(fd, 0) as Descriptor).filp;
      setRanges(vfs, inode, locksOf(process, inode), ranges);
    }
    vfs.processes.set(process.endpoint, process);
  }
  for (const { inode, nextCookie, cookies } of handover.directories) {
    tree.get(inode)?.entries?.renumber(nextCookie, new Map(cookies));
  }
}

/** A device that has no name: what a process's standard streams are. */
export function anonymousDevice(device: number): Inode {
  const inode = new Inode(0, FILE_CHARACTER_DEVICE, 0o620, device, '', 0);
  inode.links = 1;
  return inode;
}
