import { guestStopMs } from '@drvs/contracts';
import type { DvosDriver } from '../driver/driver.js';
import { supervisorDriver } from '../supervisor/driver.js';
import { VmHost } from './host/host.js';

export const vmDriver: DvosDriver = {
  fingerprint: () => (process.arch === 'x64' ? supervisorDriver.fingerprint() : null),
  launch: (limits, spec) => ({ ...supervisorDriver.launch(limits), shutdownMs: guestStopMs(spec?.vm) }),
  createHost: (node) => new VmHost(node),
};
