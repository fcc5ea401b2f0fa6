import {
  EFAULT,
  EINVAL,
  ENOMEM,
  type Endpoint,
  GRANT_READ,
  GRANT_WRITE,
  MAX_RIDING_BYTES,
  MESSAGE_BYTES,
  OK,
  SUSPENDED,
} from '@drvs/drvmm-core';
import { isInside } from '../wasi/guest-memory.js';
import { sched_yield } from '../wasi/process.js';
import { coordinationCalls } from './coordination-calls.js';
import { dsCalls } from './ds-calls.js';
import { fileCalls } from './file-calls.js';
import { NO_BYTES } from './guest-machine.js';
import { jumpCalls } from './jumps.js';
import { mappingCalls } from './mapping-calls.js';
import type { GuestProcess } from './process.js';
import { processCalls } from './process-calls.js';
import type { SystemCalls } from './processor.js';
import { signalCalls } from './signal-calls.js';
import { socketCalls } from './socket-calls.js';
import { termsCalls } from './terms-calls.js';

/** What a guest may know of the DRVM's nodes. */
export interface NodeView {
  /** This container's. */
  readonly index: number;
  readonly name: string;
  readonly count: number;
}

const encoder = new TextEncoder();

/** The message at `pointer` becomes the process's own. @returns false when it is not within the memory. */
function takeMessage(process: GuestProcess, pointer: number): boolean {
  if (!isInside(process, pointer, MESSAGE_BYTES)) return false;
  process.message.bytes.set(process.bytes().subarray(pointer, pointer + MESSAGE_BYTES));
  return true;
}

const giveMessage = (process: GuestProcess, pointer: number) =>
  process.bytes().set(process.message.bytes, pointer);

/**
 * The `dvos` import module: what WASI lacks. Results are 0 or more, or a negative status of `ipc/errors`.
 * The names and their parameters are in `loader/imports.ts`.
 */
export function dvosCalls(node: NodeView): SystemCalls {
  const calls: Record<string, (process: GuestProcess, ...args: number[]) => number> = {
    getpid: (process) => process.pid,
    endpoint: (process) => process.endpoint,
    node_index: () => node.index,
    node_count: () => node.count,

    node_name(process, pointer, length) {
      const name = encoder.encode(node.name);
      const at = pointer >>> 0;
      const room = Math.min(name.length, length >>> 0);
      if (!isInside(process, at, room)) return EFAULT;
      process.bytes().set(name.subarray(0, room), at);
      return name.length;
    },

    yield: sched_yield,

    send(process, to, pointer) {
      if (process.step === 0) {
        if (!takeMessage(process, pointer >>> 0)) return EFAULT;
        process.step = 1;
        const { ipc } = process.host;
        if (process.settle(ipc.send(process.endpoint, to as Endpoint, process.message)) === SUSPENDED)
          return SUSPENDED;
      }
      return process.outcome;
    },

    receive(process, source, pointer) {
      if (process.step === 0) {
        if (!isInside(process, pointer >>> 0, MESSAGE_BYTES)) return EFAULT;
        process.step = 1;
        const { ipc } = process.host;
        const status = ipc.receive(process.endpoint, source as Endpoint, process.message);
        if (process.settle(status) === SUSPENDED) return SUSPENDED;
      }
      if (process.outcome === OK) giveMessage(process, pointer >>> 0);
      return process.outcome;
    },

    sendrec(process, to, pointer) {
      if (process.step === 0) {
        if (!takeMessage(process, pointer >>> 0)) return EFAULT;
        process.step = 1;
        if (process.sendrec(to as Endpoint) === SUSPENDED) return SUSPENDED;
      }
      if (process.outcome === OK) giveMessage(process, pointer >>> 0);
      return process.outcome;
    },

    notify: (process, to) => process.host.ipc.notify(process.endpoint, to as Endpoint),

    grant(process, to, pointer, length, access) {
      const at = pointer >>> 0;
      const size = length >>> 0;
      if (!isInside(process, at, size)) return EFAULT;
      if (access === 0 || (access & ~(GRANT_READ | GRANT_WRITE)) !== 0) return EINVAL;
      const memory = process.grantMemory(process.endpoint, at, size);
      const id = process.host.ipc.grants.direct(process.endpoint, to as Endpoint, memory, access);
      if (id < 0 || process.recharge()) return id;
      process.host.ipc.grants.revoke(process.endpoint, id);
      return ENOMEM;
    },

    revoke(process, id) {
      const status = process.host.ipc.grants.revoke(process.endpoint, id);
      process.recharge();
      return status;
    },

    safecopyfrom(process, granter, id, offset, pointer, length) {
      const at = pointer >>> 0;
      const size = length >>> 0;
      if (process.step === 0) {
        if (!isInside(process, at, size)) return EFAULT;
        process.step = 1;
        if (size > MAX_RIDING_BYTES && !process.host.memory.hasRoom(process.terms, size)) return ENOMEM;
        // Into bytes of its own: the process's memory may be elsewhere when the reply comes.
        const copy = new Uint8Array(size);
        const status = process.host.ipc.safecopyFrom(
          process.endpoint,
          granter as Endpoint,
          id,
          offset >>> 0,
          copy,
          (ended) => process.onComplete(process.endpoint, ended, process.message, copy),
        );
        process.settle(status);
        // Also while it waits: so it is charged.
        process.reply = copy;
        if (status === SUSPENDED) return SUSPENDED;
      }
      if (process.outcome === OK) process.bytes().set(process.replyData(), at);
      process.reply = null;
      return process.outcome;
    },

    safecopyto(process, granter, id, offset, pointer, length) {
      const at = pointer >>> 0;
      const size = length >>> 0;
      if (process.step === 0) {
        if (!isInside(process, at, size)) return EFAULT;
        process.step = 1;
        const status = process.host.ipc.safecopyTo(
          process.endpoint,
          granter as Endpoint,
          id,
          offset >>> 0,
          process.bytes().slice(at, at + size),
          (ended) => process.onComplete(process.endpoint, ended, process.message, NO_BYTES),
        );
        if (process.settle(status) === SUSPENDED) return SUSPENDED;
      }
      return process.outcome;
    },
  };
  return {
    ...calls,
    ...fileCalls,
    ...processCalls,
    ...signalCalls,
    ...jumpCalls,
    ...termsCalls,
    ...mappingCalls,
    ...dsCalls,
    ...coordinationCalls,
    ...socketCalls,
  } as unknown as SystemCalls;
}
