import type { DvosDriver } from '../driver/driver.js';
import { linuxDriver } from '../linux/driver.js';
import { VmHost } from './host/host.js';
import { GUEST_SHUTDOWN_MS } from './protocol.js';
export const vmDriver: DvosDriver = {
  fingerprint: () => (process.arch === 'x64' ? linuxDriver.fingerprint() : null),
  launch: (limits) => ({ ...linuxDriver.launch(limits), shutdownMs: GUEST_SHUTDOWN_MS }),
  createHost: (node) => new VmHost(node),
};
