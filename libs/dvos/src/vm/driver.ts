import { guestStopMs } from '@drvs/contracts';
import type { DvosDriver } from '../driver/driver.js';
import { linuxDriver } from '../linux/driver.js';
import { VmHost } from './host/host.js';

export const vmDriver: DvosDriver = {
  fingerprint: () => (process.arch === 'x64' ? linuxDriver.fingerprint() : null),
  launch: (limits, spec) => ({ ...linuxDriver.launch(limits), shutdownMs: guestStopMs(spec?.vm) }),
  createHost: (node) => new VmHost(node),
};
