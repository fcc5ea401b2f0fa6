/**
 * The systems that can run in a DRVM. `mol` is a multi-server operating system whose processes are spread over its nodes,
 * `batch` a job queue. `createContainer` makes a container of either; everything else here is what tools and tests need.
 */
import { BatchContainer } from './batch/container.js';
import type { DvosContainer } from './driver/container.js';
import { MolContainer, type MolContainerOptions } from './mol/container/container.js';

export { SIGNALS, type Signal, signalByNumber, signalNamed } from './abi/signals.js';
export type { ContainerStatus, DvosContainer, Instrument } from './driver/container.js';
export { LOADER_VERSION, type ModuleMeta, readMeta } from './loader/meta.js';
export { PROGRAM_BYTES_MOST } from './storage/vfs/program-file.js';
export { MolContainer };

/** Of the DVOS that the spec names. */
export const createContainer = (options: MolContainerOptions): DvosContainer =>
  options.spec.dvos === 'batch' ? new BatchContainer(options) : new MolContainer(options);
