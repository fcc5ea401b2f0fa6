/** Pipes (MINIX's pipe.c): bytes between processes of any nodes, kept by VFS until they are read. */
import { EAGAIN, ENFILE, type Endpoint, EPIPE, type Message, NONE, SUSPENDED } from '@drvs/drvmm-core';
import { MAX_ALL_PIPES_BYTES, MAX_PIPE_BYTES, MAX_PIPES, PIPE_BUF_BYTES } from '../../abi/file-limits.js';
import { copyBytes } from '../../abi/first-bytes.js';
import { EINVAL, EMFILE, OK } from '../../abi/statuses.js';
import {
  FD_NONBLOCK,
  FILE_PIPE,
  PIPE_CLOSE_AT_EXEC,
  PIPE_FLAGS,
  PIPE_READER,
  PIPE_WRITER,
  READ_IS_ALL,
  RIGHT,
} from '../../abi/vfs-calls.js';
import { connectIfBusy, READ_COST_BYTES } from './direct-pipe.js';
import { type Descriptor, Filp } from './filedes.js';
import { Inode } from './inode.js';
import { replyWithStream } from './socket-table.js';
import type { VfsCall, VfsState } from './state.js';

/** `minor` of a pipe's two open files. */
export const READING_END = 0;
export const WRITING_END = 1;

const END_RIGHTS = RIGHT.FD_FDSTAT_SET_FLAGS | RIGHT.FD_FILESTAT_GET | RIGHT.POLL_FD_READWRITE;

export class PipeMemory {
  pipes = 0;
  /** Beyond PIPE_BUF_BYTES for each. */
  extraBytes = 0;
  /** Open ends of those that have become connections. */
  directEnds = 0;
}

/**
 * The bytes of one pipe, in a ring that grows as it is used: a pipe always has room for PIPE_BUF_BYTES, and for up to
 * MAX_PIPE_BYTES while all pipes together do not hold too much.
 */
export class Pipe {
  /** Open files on each end. */
  readers = 0;
  writers = 0;
  /** Who has read from it last, by which open file, and how much was read of late (direct-pipe.ts). */
  reader: Endpoint = NONE;
  readingEnd: Filp | null = null;
  carriedBytes = 0;
  #ring = new Uint8Array(PIPE_BUF_BYTES);
  #start = 0;
  #length = 0;

  constructor(private readonly memory: PipeMemory) {
    memory.pipes++;
  }

  get length(): number {
    return this.#length;
  }

  /** Bytes that a write finds room for. */
  get room(): number {
    const growth = Math.min(MAX_PIPE_BYTES - this.#ring.length, MAX_ALL_PIPES_BYTES - this.memory.extraBytes);
    return this.#ring.length - this.#length + Math.max(0, growth);
  }

  /** @returns how many bytes were taken out, at most `most`. */
  read(target: Uint8Array, max = target.length): number {
    const count = Math.min(max, this.#length);
    const first = Math.min(count, this.#ring.length - this.#start);
    copyBytes(this.#ring, this.#start, target, 0, first);
    copyBytes(this.#ring, 0, target, first, count - first);
    this.#length -= count;
    this.#start = this.#length === 0 ? 0 : (this.#start + count) % this.#ring.length;
    return count;
  }

  /** @returns how many bytes there was room for. */
  write(bytes: Uint8Array): number {
    const count = Math.min(bytes.length, this.room);
    if (count > this.#ring.length - this.#length) this.#grow(this.#length + count);
    const end = (this.#start + this.#length) % this.#ring.length;
    const first = Math.min(count, this.#ring.length - end);
    copyBytes(bytes, 0, this.#ring, end, first);
    copyBytes(bytes, first, this.#ring, 0, count - first);
    this.#length += count;
    return count;
  }

  /** The buffered bytes, without consuming them. */
  content(): Uint8Array {
    const bytes = new Uint8Array(this.#length);
    const first = Math.min(this.#length, this.#ring.length - this.#start);
    bytes.set(this.#ring.subarray(this.#start, this.#start + first));
    bytes.set(this.#ring.subarray(0, this.#length - first), first);
    return bytes;
  }

  /** Nobody has it open any more. */
  free(): void {
    this.memory.pipes--;
    this.memory.extraBytes -= this.#ring.length - PIPE_BUF_BYTES;
    this.#ring = NO_BYTES;
  }

  #grow(needed: number): void {
    let size = this.#ring.length;
    while (size < needed) size *= 2;
    const max = this.#ring.length + MAX_ALL_PIPES_BYTES - this.memory.extraBytes;
    const ring = new Uint8Array(Math.min(size, MAX_PIPE_BYTES, max));
    ring.set(this.content());
    this.memory.extraBytes += ring.length - this.#ring.length;
    this.#ring = ring;
    this.#start = 0;
  }
}

/** A file without a name, which is a pipe. */
export class PipeInode extends Inode {
  constructor(
    readonly pipe: Pipe,
    at: number,
  ) {
    super(0, FILE_PIPE, 0o600, 0, '', at);
    this.links = 1;
  }
}

export const pipe: VfsCall = (vfs, process, { words }) => {
  if (words[PIPE_FLAGS]! & ~PIPE_CLOSE_AT_EXEC) return EINVAL;
  if (process.isFull) return EMFILE;
  if (vfs.pipeMemory.pipes >= MAX_PIPES) return ENFILE;
  const inode = new PipeInode(new Pipe(vfs.pipeMemory), vfs.now());
  const closesAtExec = (words[PIPE_FLAGS]! & PIPE_CLOSE_AT_EXEC) !== 0;
  const end = (minor: number, right: number): number =>
    vfs.install(process, {
      filp: new Filp(inode, 0, minor),
      rights: END_RIGHTS | right,
      inheriting: 0,
      preopenName: null,
      closesAtExec,
    });
  const reader = end(READING_END, RIGHT.FD_READ);
  const writer = end(WRITING_END, RIGHT.FD_WRITE);
  if (writer < 0) {
    vfs.drop(process, reader);
    return writer;
  }
  vfs.reply.words[PIPE_READER] = reader;
  vfs.reply.words[PIPE_WRITER] = writer;
  return OK;
};

/** What there is, at most `length` bytes; 0 when nobody can write any more. */
export function readPipe(vfs: VfsState, descriptor: Descriptor, length: number, request: Message): number {
  const { filp } = descriptor;
  if (filp.end !== null) return replyWithStream(vfs, descriptor, filp.end);
  const { pipe } = filp.inode as PipeInode;
  if (length === 0) return 0;
  const count = pipe.read(vfs.buffer, length);
  if (count > 0) {
    pipe.reader = request.source;
    pipe.readingEnd = filp;
    pipe.carriedBytes += pipe.length === 0 ? Math.max(count, READ_COST_BYTES) : count;
    vfs.ride = vfs.riding.of(count);
    vfs.reply.words[READ_IS_ALL] = 1;
    vfs.waiting.changed(pipe);
    return count;
  }
  if (pipe.writers === 0) return 0;
  if (filp.flags & FD_NONBLOCK) return EAGAIN;
  vfs.waiting.add(pipe, request, NO_BYTES);
  return SUSPENDED;
}

/** Up to PIPE_BUF_BYTES all or nothing; of more, what there is room for: the caller comes again with the rest. */
export function writePipe(vfs: VfsState, descriptor: Descriptor, request: Message, data: Uint8Array): number {
  const { filp } = descriptor;
  const { pipe } = filp.inode as PipeInode;
  if (pipe.readers === 0) return EPIPE;
  if (data.length === 0) return 0;
  connectIfBusy(vfs, filp, request.source);
  if (filp.end !== null) return replyWithStream(vfs, descriptor, filp.end);
  const needed = data.length <= PIPE_BUF_BYTES ? data.length : 1;
  if (pipe.room >= needed) {
    const count = pipe.write(data);
    vfs.waiting.changed(pipe);
    return count;
  }
  if (filp.flags & FD_NONBLOCK) return EAGAIN;
  vfs.waiting.add(pipe, request, data);
  return SUSPENDED;
}

export function openedPipe({ inode, minor }: Filp): void {
  if (!(inode instanceof PipeInode)) return;
  if (minor === READING_END) inode.pipe.readers++;
  else inode.pipe.writers++;
}

/** Closes it, and wakes the waiters at the other end. */
export function closedPipe(vfs: VfsState, { inode, minor, end }: Filp): void {
  if (!(inode instanceof PipeInode)) return;
  const { pipe } = inode;
  if (minor === READING_END) pipe.readers--;
  else pipe.writers--;
  if (end !== null) {
    vfs.pipeMemory.directEnds--;
    vfs.sockets.close(end);
  }
  if (pipe.readers + pipe.writers === 0) pipe.free();
  vfs.waiting.changed(pipe);
}

const NO_BYTES = new Uint8Array(0);
