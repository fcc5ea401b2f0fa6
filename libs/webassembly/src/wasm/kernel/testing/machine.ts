import { createHash } from 'node:crypto';
import { type Endpoint, IpcKernel } from '@drvs/drvmm-core';
import type { Ending } from '@drvs/dvos/processes';
import binaryen from 'binaryen';
import type { ProcessTerms } from '../../../abi/process-terms.js';
import { KNOWN_IMPORTS } from '../../../loader/imports.js';
import { instrument } from '../../../loader/index.js';
import { noNetwork } from '../../../sockets/no-network.js';
import { clock_time_get } from '../../wasi/clocks.js';
import type { SystemCall } from '../caller.js';
import { dvosCalls } from '../dvos-calls.js';
import { Kernel } from '../kernel.js';
import type { FindMemory } from '../memory-waits.js';
import { Modules } from '../modules.js';
import { Processor, type SystemCalls } from '../processor.js';

/** Calls of WASI that these programs make, without servers: a line of output, sleep, exit. */
function consoleCalls(lines: string[]): SystemCalls {
  const wanted: Record<string, SystemCall> = {
    clock_time_get,
    proc_exit: (caller, code: number) => caller.exit(code),
    proc_raise: (caller, signal: number) => caller.raise(signal),
    sched_yield: (caller) => {
      if (caller.step !== 0) return 0;
      caller.step = 1;
      return caller.yield();
    },
    // (pointer, length): a line.
    fd_prestat_dir_name: (caller, _fd: number, pointer: number, length: number) => {
      lines.push(Buffer.from(caller.bytes().subarray(pointer, pointer + length)).toString());
      return 0;
    },
    // (value): a number.
    fd_tell: (_caller, value: number) => {
      lines.push(String(value));
      return 0;
    },
    // (ms): sleeps.
    fd_sync: (caller, ms: number) => {
      if (caller.step === 0) {
        caller.step = 1;
        caller.scratch[0] = caller.monotonicMs() + ms;
        return caller.sleepUntil(caller.scratch[0]);
      }
      return caller.monotonicMs() >= caller.scratch[0]! ? 0 : 1;
    },
  };
  const calls: Record<string, SystemCall> = {};
  for (const { name, module } of KNOWN_IMPORTS)
    if (module !== 'dvos') calls[name] = wanted[name] ?? (() => 52);
  return calls;
}

/** A kernel without servers, and what its guests print. */
export interface Machine {
  kernel: Kernel;
  lines: string[];
  endings: Map<number, Ending>;
  /** What was said of processes that ran into limits. */
  limitWarnings: string[];
  ended(pid: number): Promise<Ending>;
}

const machines: Machine[] = [];

export function makeMachine(
  memoryMiB = 64,
  lines: string[] = [],
  maxLiveMachines?: number,
  findMemory?: FindMemory,
): Machine {
  const endings = new Map<number, Ending>();
  const limitWarnings: string[] = [];
  const waiters = new Map<number, (ending: Ending) => void>();
  const ipc = new IpcKernel({ index: 0, network: { send: () => {} } });
  const kernel = new Kernel({
    streams: noNetwork(),
    ipc,
    processor: new Processor({
      wasi_snapshot_preview1: consoleCalls(lines),
      wasi_unstable: consoleCalls(lines),
      dvos: dvosCalls({ index: 0, name: 'node1', count: 1 }),
    }),
    modules: new Modules(),
    memoryLimitBytes: memoryMiB * 1_048_576,
    maxLiveMachines,
    findMemory,
    onLimited: ({ pid }, text) => limitWarnings.push(`${pid} ${text}`),
    onEnded: ({ pid }, ending) => {
      endings.set(pid, ending);
      waiters.get(pid)?.(ending);
    },
  });
  const machine: Machine = {
    kernel,
    lines,
    endings,
    limitWarnings,
    ended: (pid) =>
      new Promise((resolve) => {
        const ending = endings.get(pid);
        if (ending) resolve(ending);
        else waiters.set(pid, resolve);
      }),
  };
  machines.push(machine);
  return machine;
}

export function closeMachines(): void {
  for (const { kernel } of machines.splice(0)) kernel.close();
}

const programs = new Map<string, Uint8Array>();

export function assemble(wat: string): Uint8Array {
  const { MVP, BulkMemory, SignExt, MutableGlobals, SIMD128, BulkMemoryOpt } = binaryen.Features;
  const module = binaryen.parseText(wat);
  module.setFeatures(MVP | BulkMemory | SignExt | MutableGlobals | SIMD128 | BulkMemoryOpt);
  const bytes = module.emitBinary();
  module.dispose();
  return bytes;
}

export function build(wat: string): { hash: string; bytes: Uint8Array } {
  const hash = createHash('sha256').update(wat).digest('hex');
  let bytes = programs.get(wat);
  if (bytes === undefined) {
    bytes = instrument(assemble(wat)).module;
    programs.set(wat, bytes);
  }
  return { hash, bytes };
}

export const endpointOf = (pid: number) => (0x2_0000 + 29 + pid) as Endpoint;

export async function until(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await new Promise((resolve) => setTimeout(resolve, 1));
}

export async function start(machine: Machine, wat: string, pid = 1, terms?: ProcessTerms): Promise<void> {
  const { hash, bytes } = build(wat);
  const module = await machine.kernel.modules.add(hash, bytes);
  machine.kernel.start(
    { endpoint: endpointOf(pid), pid, args: ['test'], env: [], programHash: hash, terms },
    module,
  );
}

export const IMPORTS = `
  (import "dvos" "getpid" (func $getpid (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (import "wasi_snapshot_preview1" "proc_raise" (func $raise (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "sched_yield" (func $yield (result i32)))
  (import "wasi_snapshot_preview1" "fd_tell" (func $number (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_sync" (func $sleep (param i32) (result i32)))`;
