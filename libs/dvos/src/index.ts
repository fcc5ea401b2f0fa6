/**
 * The systems that can run in a DRVM. `mol` is a multi-server operating system whose processes are spread over its nodes,
 * `batch` a job queue, `linux` runs native programs, and `vm` whole kernels. Each folder imports only those below it:
 *
 *     linux/ vm/           the kinds with native tasks, in containers or in guests; all kinds are registered in kinds.ts
 *     supervisor/          what those two share: the primary's role, the task table, consoles, logins and files
 *     webassembly/         the kinds `mol` and `batch`, which use none of the above
 *     processes/           what every kind keeps of its processes: signals, endings, journal, output log, streams, consoles
 *     driver/              the interface of a kind, and what the containers of all kinds share
 *     host/                what the agent and the drivers' host halves share: cgroups, pool, private network, images
 *
 * The same rule holds inside webassembly/:
 *
 *     mol/ batch/          the two kinds
 *     storage/ wasm/       the servers with stored state (VFS, TTY, DS); the runtime of WebAssembly guests
 *     sockets/ loader/     the ends of guests' connections; the instrumentation of programs, a program of its own
 *     abi/                 call numbers, message layouts and limits
 *     guest/               the system's own programs, in AssemblyScript
 */
export { NOT_INTERNET } from '@drvs/contracts';
export { within } from '@drvs/drvmm-core/async';
export type { ContainerStatus, DvosContainer, Instrument } from './driver/container.js';
export type { DvosDriver, Launch } from './driver/driver.js';
export type { DvosHost, HostSlice } from './driver/host.js';
export { type CommandResult, runOnPool, unlessHung } from './host/pool/pool-command.js';
export { createContainer, DVOS_DRIVERS, fingerprintHost } from './kinds.js';
export { SIGNALS, type Signal, signalByNumber, signalNamed } from './processes/signals.js';
export { LOADER_VERSION, type ModuleMeta, readMeta } from './webassembly/loader/meta.js';
export { MolContainer } from './webassembly/mol/container/container.js';
export {
  MAX_PROGRAM_BYTES,
  /** @deprecated Use MAX_PROGRAM_BYTES. */
  MAX_PROGRAM_BYTES as PROGRAM_BYTES_MOST,
} from './webassembly/storage/vfs/program-file.js';
