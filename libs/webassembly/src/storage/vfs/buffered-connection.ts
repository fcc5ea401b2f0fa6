/**
 * A connection of which one side is a replicated process. The ends of other connections are in the containers, and are lost with
 * them; this one is two pipes, which VFS keeps, so that a recovered process finds every byte where it was.
 */
import { EAGAIN, EPIPE, type Message, SUSPENDED } from '@drvs/drvmm-core';
import { MAX_PIPES } from '../../abi/file-limits.js';
import { EINVAL, OK } from '../../abi/statuses.js';
import * as calls from '../../abi/vfs-calls.js';
import type { Filp } from './filedes.js';
import { Pipe, type PipeMemory } from './pipe.js';
import type { VfsState } from './state.js';
import type { WaitingCalls } from './waiting-calls.js';

const NO_BYTES = new Uint8Array(0);

/** One side. It counts as the reader of one pipe and the writer of the other until it is shut down or closed. */
export class BufferedEnd {
  constructor(
    readonly incoming: Pipe,
    readonly outgoing: Pipe,
    public isReading = true,
    public isWriting = true,
  ) {
    incoming.readers += Number(isReading);
    outgoing.writers += Number(isWriting);
    for (const pipe of [incoming, outgoing]) holders.set(pipe, (holders.get(pipe) ?? 0) + 1);
  }

  /** Both sides of a new connection; null when there are too many pipes. */
  static pair(memory: PipeMemory): [BufferedEnd, BufferedEnd] | null {
    if (memory.pipes + 2 > MAX_PIPES) return null;
    const [one, other] = [new Pipe(memory), new Pipe(memory)];
    return [new BufferedEnd(one, other), new BufferedEnd(other, one)];
  }

  read(vfs: VfsState, filp: Filp, length: number, request: Message, isPeeking: boolean): number {
    const { incoming } = this;
    vfs.reply.words[calls.IS_BUFFERED] = 1;
    if (length === 0 || !this.isReading) return 0;
    if (incoming.length === 0)
      return incoming.writers === 0 ? 0 : wait(vfs, filp, incoming, request, NO_BYTES);
    if (isPeeking) vfs.ride = incoming.content().subarray(0, length);
    else {
      vfs.ride = vfs.riding.of(incoming.read(vfs.buffer, length));
      vfs.reply.words[calls.MEDIUM] = calls.MEDIUM_NETWORK;
      vfs.waiting.changed(incoming);
    }
    return vfs.ride.length;
  }

  /** What there is room for: the caller comes again with the rest. */
  write(vfs: VfsState, filp: Filp, request: Message, data: Uint8Array): number {
    const { outgoing } = this;
    vfs.reply.words[calls.IS_BUFFERED] = 1;
    if (!this.isWriting || outgoing.readers === 0) return EPIPE;
    if (outgoing.room === 0 && data.length > 0) return wait(vfs, filp, outgoing, request, data);
    vfs.reply.words[calls.MEDIUM] = calls.MEDIUM_NETWORK;
    vfs.waiting.changed(outgoing);
    return outgoing.write(data);
  }

  /** For `select`: status, POLL_*, bytes. */
  readiness(kind: number): [number, number, number] {
    const isRead = kind === calls.POLL_READ;
    const bytes = isRead ? this.incoming.length : this.outgoing.room;
    const isHungUp = isRead
      ? !this.isReading || (bytes === 0 && this.incoming.writers === 0)
      : !this.isWriting || this.outgoing.readers === 0;
    if (isHungUp) return [OK, calls.POLL_HUNG_UP, 0];
    return [OK, bytes > 0 ? calls.POLL_READY : calls.POLL_NOTHING_YET, bytes];
  }

  /** @param how SHUT_* bits */
  shutDown(waiting: WaitingCalls, how: number): number {
    if (how & ~(calls.SHUT_READ | calls.SHUT_WRITE)) return EINVAL;
    if (how & calls.SHUT_READ && this.isReading) {
      this.isReading = false;
      this.incoming.readers--;
    }
    if (how & calls.SHUT_WRITE && this.isWriting) {
      this.isWriting = false;
      this.outgoing.writers--;
    }
    waiting.changed(this.incoming);
    waiting.changed(this.outgoing);
    return OK;
  }

  close(waiting: WaitingCalls): void {
    this.shutDown(waiting, calls.SHUT_READ | calls.SHUT_WRITE);
    for (const pipe of [this.incoming, this.outgoing]) {
      const others = holders.get(pipe)! - 1;
      holders.set(pipe, others);
      if (others === 0) pipe.free();
    }
  }
}

/** How many sides of each pipe are not closed. */
const holders = new WeakMap<Pipe, number>();

function wait(vfs: VfsState, filp: Filp, pipe: Pipe, request: Message, data: Uint8Array): number {
  if (filp.flags & calls.FD_NONBLOCK) return EAGAIN;
  vfs.waiting.add(pipe, request, data);
  return SUSPENDED;
}
