/**
 * The systems that can run in a DRVM. `mol` is a multi-server operating system whose processes are spread over its nodes,
 * `batch` a job queue, `linux` runs native programs, and `vm` whole kernels. Each folder imports only those below it:
 *
 *     linux/ vm/           the kinds with native tasks, in containers or in guests; all kinds are registered in kinds.ts
 *     supervisor/          what those two share: the primary's role, the task table, consoles, logins and files
 *     processes/           what every kind keeps of its processes: signals, endings, journal, output log, streams, consoles
 *     driver/              the interface of a kind, and what the containers of all kinds share
 *     host/                what the agent and the drivers' host halves share: cgroups, pool, private network, images
 *
 * `mol` and `batch` are in libs/webassembly, which builds on processes/ and driver/.
 */
export { NOT_INTERNET } from '@drvs/contracts';
export { within } from '@drvs/drvmm-core/async';
export {
  LOADER_VERSION,
  MAX_PROGRAM_BYTES,
  /** @deprecated Use MAX_PROGRAM_BYTES. */
  MAX_PROGRAM_BYTES as PROGRAM_BYTES_MOST,
  type ModuleMeta,
  MolContainer,
  readMeta,
} from '@drvs/webassembly';
export type { ContainerStatus, DvosContainer, Instrument } from './driver/container.js';
export type { DvosDriver, Launch } from './driver/driver.js';
export type { DvosHost, HostSlice } from './driver/host.js';
export { type CommandResult, runOnPool, unlessHung } from './host/pool/pool-command.js';
export { createContainer, DVOS_DRIVERS, fingerprintHost } from './kinds.js';
export { SIGNALS, type Signal, signalByNumber, signalNamed } from './processes/signals.js';
