import { ENOTSUP, type Endpoint, isServerEndpoint, SUSPENDED } from '@drvs/drvmm-core';
import type { SystemCall } from '../../wasm/kernel/caller.js';
import { type CallTables, mapCalls } from '../../wasm/kernel/guarded-call.js';
import { type GuestProcess, Wait } from '../../wasm/kernel/process.js';
import { isInside } from '../../wasm/wasi/guest-memory.js';
import type { ReplicatedProcess } from './replicated-process.js';

/** Messages and grants pass between kernels, where nothing keeps them for a second copy of the process. */
const DIRECT_CALLS: ReadonlySet<string> = new Set([
  'send',
  'receive',
  'sendrec',
  'notify',
  'grant',
  'safecopyfrom',
  'safecopyto',
]);
/** The node serves them. Those with arguments write to (address, length). */
const NODE_CALLS: ReadonlySet<string> = new Set(['random_get', 'node_index', 'node_count', 'node_name']);

type LoggedCall = (process: GuestProcess, log: ReplicatedProcess, args: never[]) => number;

/** The same system calls, with the inputs of replicated processes logged or replayed. */
export function withInputLog(tables: CallTables): CallTables {
  return mapCalls(tables, (call, name) => {
    const logged = NODE_CALLS.has(name)
      ? ofNode(call)
      : DIRECT_CALLS.has(name)
        ? direct(call, name)
        : plain(call);
    return (caller, ...args) => {
      const process = caller as GuestProcess;
      return process.log === null
        ? call(caller, ...args)
        : logged(process, process.log as ReplicatedProcess, args);
    };
  });
}

function plain(call: SystemCall): LoggedCall {
  return (process, log, args) => {
    log.isInCall = true;
    try {
      const result = call(process, ...args);
      // The log says what the clock showed after the sleep.
      if (result === SUSPENDED && process.wait === Wait.clock && log.hasLogLeft) process.wait = Wait.turn;
      return result;
    } finally {
      log.isInCall = false;
    }
  };
}

function ofNode(call: SystemCall): LoggedCall {
  return (process, log, args) => {
    const [address = 0, length = 0] = (args as number[]).map((value) => value >>> 0);
    const end = isInside(process, address, length) ? address + length : address;
    return log.answer(() => call(process, ...args), process.bytes().subarray(address, end));
  };
}

function direct(call: SystemCall, name: string): LoggedCall {
  const toServer = plain(call);
  return (process, log, args) => {
    if (name === 'sendrec' && isServerEndpoint(args[0] as Endpoint)) return toServer(process, log, args);
    process.host.limited(
      process,
      `is replicated, so it cannot exchange messages with other processes (${name}); use pipes or sockets, or run it without --replicate`,
    );
    return ENOTSUP;
  };
}
