import type { DvosDriver } from '../driver/driver.js';
import { supervisorDriver } from '../supervisor/driver.js';
import { LinuxHost } from './host/host.js';
import { fetchPrograms } from './host/node.js';

export const linuxDriver: DvosDriver = {
  ...supervisorDriver,
  fetchPrograms,
  createHost: (node) => new LinuxHost(node),
};
