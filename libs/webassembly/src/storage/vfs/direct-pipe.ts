/**
 * A busy pipe between two nodes becomes a connection (../../inet), so that its bytes go straight from the writer's node to the
 * reader's, many writes at a time. Its descriptors stay what they are; VFS replies IS_STREAM for them, as for a socket's.
 */
import type { Endpoint } from '@drvs/drvmm-core';
import { FD_NONBLOCK } from '../../abi/vfs-calls.js';
import type { Filp } from './filedes.js';
import type { PipeInode } from './pipe.js';
import type { VfsState } from './state.js';

/** Most pipes never carry so much, and are not worth a connection. */
export const DIRECT_AFTER_BYTES = 1_048_576;
/** A read that empties the pipe counts as so much at least: a long dialogue of few bytes gains by a connection, too. */
export const READ_COST_BYTES = 1024;
/** Each begins with up to a pipe's content beyond the room that connections have. */
const MAX_DIRECT_ENDS = 512;

/**
 * Makes the connection, with what the pipe holds at its beginning, if one process reads and another one elsewhere writes. (An
 * end that processes of several nodes share would travel with each call.)
 */
export function connectIfBusy(vfs: VfsState, filp: Filp, writer: Endpoint): void {
  const { pipe } = filp.inode as PipeInode;
  const { readingEnd } = pipe;
  if (pipe.carriedBytes < DIRECT_AFTER_BYTES || filp.references > 1 || readingEnd?.references !== 1) return;
  const from = vfs.placeOf?.(writer);
  const to = vfs.placeOf?.(pipe.reader);
  // It is checked again when it has carried as much once more.
  pipe.carriedBytes = 0;
  if (from === undefined || to === undefined || from === to || vfs.pipeMemory.directEnds >= MAX_DIRECT_ENDS)
    return;
  const connection = vfs.sockets.nextConnection++;
  const open = (each: Filp, place: number, peer: number, written?: Uint8Array): void => {
    each.end = { connection, side: each.minor, place, peer, isDialled: false, isPipe: true };
    vfs.pipeMemory.directEnds++;
    vfs.sockets.open(each.end, null, (each.flags & FD_NONBLOCK) !== 0, written);
  };
  open(readingEnd, to, from);
  open(filp, from, to, vfs.riding.of(pipe.read(vfs.buffer)));
  vfs.waiting.changed(pipe);
}
