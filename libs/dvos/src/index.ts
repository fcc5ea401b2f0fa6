/**
 * The systems that can run in a DRVM. `mol` is a multi-server operating system whose processes are spread over its nodes,
 * `batch` a job queue. Each folder imports only those below it:
 *
 *     mol/ batch/         the kinds, registered in kinds.ts
 *     storage/ wasm/      the servers with stored state (VFS, TTY, DS); the runtime of WebAssembly guests
 *     sockets/ loader/    the ends of guests' connections; the instrumentation of programs, a program of its own
 *     abi/ driver/        call numbers, signals and limits; the interface of a kind
 */
export { SIGNALS, type Signal, signalByNumber, signalNamed } from './abi/signals.js';
export type { ContainerStatus, DvosContainer, Instrument } from './driver/container.js';
export type { Launch } from './driver/driver.js';
export { createContainer, DVOS_DRIVERS, fingerprintHost } from './kinds.js';
export { type CommandResult, runOnPool, unlessHung } from './linux/files/pool-command.js';
export { within } from './linux/waiting.js';
export { LOADER_VERSION, type ModuleMeta, readMeta } from './loader/meta.js';
export { MolContainer } from './mol/container/container.js';
export { NOT_INTERNET } from './mol/inet/outbound-rules.js';
export { PROGRAM_BYTES_MOST } from './storage/vfs/program-file.js';
