/**
 * The systems that can run in a DRVM. `mol` is a multi-server operating system whose processes are spread over its nodes,
 * `batch` a job queue, `linux` runs native programs, and `vm` whole kernels. Each folder imports only those below it:
 *
 *     linux/ vm/           the kinds with native tasks, in containers or in guests
 *     supervisor/          what those two share: the primary's role, the task table, consoles, logins and files
 *     processes/           what every kind keeps of its processes: signals, endings, journal, output log, streams, consoles
 *     driver/              the interface of a kind, and what the containers of all kinds share
 *     host/                what the agent and the drivers' host halves share: cgroups, pool, private network, images
 *
 * `mol` and `batch` are in libs/webassembly, which builds on processes/ and driver/. The agent's kinds.ts registers all four.
 */
export type { ContainerOptions, DvosContainer } from './driver/container.js';
export type { DvosDriver, Launch } from './driver/driver.js';
export type { DvosHost, HostSlice } from './driver/host.js';
export { LinuxContainer } from './linux/container.js';
export { linuxDriver } from './linux/driver.js';
export { VmContainer } from './vm/container.js';
export { vmDriver } from './vm/driver.js';
