import { guestStopMs } from '@drvs/contracts';
import type { DvosDriver } from '../driver/driver.js';
import { program } from '../host/programs.js';
import { supervisorDriver } from '../supervisor/driver.js';
import { routerProgram } from '../supervisor/host/init-program.js';
import { VmHost } from './host/host.js';
import { buildDebianImage } from './host/pool-images.js';
import { findFirmware, QEMU_PROGRAMS } from './host/qemu.js';

export const vmDriver: DvosDriver = {
  fingerprint: () => (process.arch === 'x64' ? supervisorDriver.fingerprint() : null),
  launch(limits, spec) {
    const { nodeFlags, ...shared } = supervisorDriver.launch(limits);
    return { ...shared, nodeFlags: [...nodeFlags, '--expose-gc'], shutdownMs: guestStopMs(spec?.vm) };
  },
  createHost: (node) => new VmHost(node),
  async fetchPrograms(isNamed) {
    await routerProgram();
    if (!isNamed) return;
    await Promise.all([...QEMU_PROGRAMS.map(program), program('conntrack'), findFirmware()]);
    await buildDebianImage();
  },
};
