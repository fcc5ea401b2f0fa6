/**
 * Which descriptors can be read or written without waiting (MINIX's select.c). Only pipes, sockets, terminals and devices
 * ever make one wait. The call has no effect and no timeout: its caller's kernel cancels it when the time is up or a signal comes.
 */
import { SUSPENDED } from '@drvs/drvmm-core';
import { BLOCK_BYTES, PIPE_BUF_BYTES } from '../../abi/file-limits.js';
import { EINVAL, OK } from '../../abi/statuses.js';
import {
  FILE_CHARACTER_DEVICE,
  POLL_HUNG_UP,
  POLL_NOTHING_YET,
  POLL_READ,
  POLL_READY,
  POLL_RESULT_BYTES,
  POLL_WRITE,
  RIGHT,
  SELECT_WAITS,
} from '../../abi/vfs-calls.js';
import { isAttached } from './attached-devices.js';
import { isDisk } from './disk-files.js';
import { PipeInode } from './pipe.js';
import type { Awaited } from './pollers.js';
import { readinessOf, readinessOfEnd } from './socket-calls.js';
import { SocketInode } from './socket-table.js';
import type { VfsCall } from './state.js';
import { inputOf, isLine, terminalOf } from './terminal-files.js';

export const select: VfsCall = (vfs, process, request, data) => {
  const count = data.length / 8;
  if (!Number.isInteger(count) || count * POLL_RESULT_BYTES > vfs.buffer.length) return EINVAL;
  const asked = new DataView(data.buffer, data.byteOffset, data.length);
  const results = new DataView(vfs.buffer.buffer);
  const { pollers } = vfs.waiting;
  const isRevived = pollers.has(request.source);
  const awaited = new Set<Awaited>();
  let waits = request.words[SELECT_WAITS] === 1 && count > 0;
  for (let i = 0; i < count; i++) {
    const kind = asked.getInt32(i * 8 + 4, true);
    const at = i * POLL_RESULT_BYTES;
    const descriptor = process.find(asked.getInt32(i * 8, true), RIGHT.POLL_FD_READWRITE);
    let status = OK;
    let bytes = 0;
    let state = POLL_READY;
    if (kind !== POLL_READ && kind !== POLL_WRITE) status = EINVAL;
    else if (typeof descriptor === 'number') status = descriptor;
    else if (descriptor.filp.end !== null) [status, state, bytes] = readinessOfEnd(descriptor.filp.end);
    else if (descriptor.filp.inode instanceof PipeInode) {
      const { pipe } = descriptor.filp.inode;
      awaited.add(pipe);
      bytes = kind === POLL_READ ? pipe.length : pipe.room;
      if ((kind === POLL_READ ? pipe.writers : pipe.readers) === 0) state = POLL_HUNG_UP;
      else if (bytes < (kind === POLL_READ ? 1 : PIPE_BUF_BYTES)) state = POLL_NOTHING_YET;
    } else if (descriptor.filp.inode instanceof SocketInode) {
      const { socket } = descriptor.filp.inode;
      awaited.add((kind === POLL_READ ? socket.kept?.incoming : socket.kept?.outgoing) ?? socket);
      [status, state, bytes] = readinessOf(socket, kind);
    } else if (kind === POLL_READ && isLine(descriptor.filp.inode.device)) {
      const terminal = terminalOf(vfs, descriptor.filp, isRevived);
      const input = inputOf(vfs, descriptor.filp);
      if (input !== undefined) {
        awaited.add(input);
        bytes = vfs.attachments.readable(input);
        if (bytes !== SUSPENDED && bytes <= 0) [bytes, state] = [0, POLL_HUNG_UP];
      } else if (typeof terminal === 'number' || terminal?.isHungUp) state = POLL_HUNG_UP;
      else if (terminal !== null) {
        awaited.add(terminal);
        bytes = terminal.readable();
      }
    } else if (kind === POLL_READ && isAttached(descriptor.filp.inode.device) && !isDisk(descriptor.filp)) {
      bytes = vfs.attached.registry.readable(descriptor.filp.inode.device);
      awaited.add(descriptor.filp.inode.device);
    } else if (kind === POLL_WRITE || descriptor.filp.inode.kind === FILE_CHARACTER_DEVICE)
      bytes = BLOCK_BYTES;
    else bytes = Math.max(0, descriptor.filp.inode.size - descriptor.filp.position);
    if (bytes === SUSPENDED) [bytes, state] = [0, POLL_NOTHING_YET];
    waits &&= state === POLL_NOTHING_YET;
    results.setInt32(at, status, true);
    results.setInt32(at + 4, state, true);
    results.setFloat64(at + 8, bytes, true);
  }
  if (waits) {
    if (!isRevived) pollers.add(awaited, request, data);
    return SUSPENDED;
  }
  vfs.ride = vfs.buffer.subarray(0, count * POLL_RESULT_BYTES);
  return OK;
};
