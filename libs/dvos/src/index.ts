/**
 * The systems that can run in a DRVM. `mol` is a multi-server operating system whose processes are spread over its nodes,
 * `batch` a job queue, `linux` runs native programs, and `vm` whole kernels. Each folder imports only those below it:
 *
 *     vm/                 a kind that runs the tasks of `linux` in guests
 *     mol/ batch/ linux/  the other kinds; all are registered in kinds.ts
 *     storage/ wasm/      the servers with stored state (VFS, TTY, DS); the runtime of WebAssembly guests
 *     processes/          what every kind keeps of its processes: journal, output log, streams, consoles
 *     sockets/ loader/    the ends of guests' connections; the instrumentation of programs, a program of its own
 *     abi/ driver/        call numbers, signals and limits; the interface of a kind
 *     host/               what the agent and the drivers' host halves share: cgroups, pool, private network, images
 */
export { NOT_INTERNET } from '@drvs/contracts';
export { within } from '@drvs/drvmm-core/async';
export { SIGNALS, type Signal, signalByNumber, signalNamed } from './abi/signals.js';
export type { ContainerStatus, DvosContainer, Instrument } from './driver/container.js';
export type { DvosDriver, Launch } from './driver/driver.js';
export type { DvosHost, HostSlice } from './driver/host.js';
export { type CommandResult, runOnPool, unlessHung } from './host/pool/pool-command.js';
export { createContainer, DVOS_DRIVERS, fingerprintHost } from './kinds.js';
export { LOADER_VERSION, type ModuleMeta, readMeta } from './loader/meta.js';
export { MolContainer } from './mol/container/container.js';
export {
  MAX_PROGRAM_BYTES,
  /** @deprecated Use MAX_PROGRAM_BYTES. */
  MAX_PROGRAM_BYTES as PROGRAM_BYTES_MOST,
} from './storage/vfs/program-file.js';
