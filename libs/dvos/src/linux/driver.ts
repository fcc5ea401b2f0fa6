import type { DvosDriver } from '../driver/driver.js';
import { supervisorDriver, supervisorLaunch } from '../supervisor/driver.js';
import { LinuxHost } from './host/host.js';
import { fetchPrograms } from './host/node.js';

/**
 * The limit of the supervisor's heap is a quarter of its slice, within these bounds. It is fixed at the start, while a slice
 * can grow, so the lower bound already holds a department's tasks and connections.
 */
const HEAP_MIB = { min: 256, max: 512 };

export const linuxDriver: DvosDriver = {
  ...supervisorDriver,
  launch: ({ memoryMiB }) =>
    supervisorLaunch(Math.min(HEAP_MIB.max, Math.max(HEAP_MIB.min, Math.floor(memoryMiB / 4)))),
  fetchPrograms,
  createHost: (node) => new LinuxHost(node),
};
