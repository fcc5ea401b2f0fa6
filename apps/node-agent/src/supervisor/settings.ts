import type { Semaphore } from '@drvs/drvmm-core/async';
import type { CgroupTree, Hierarchies, Privileges } from '@drvs/dvos/host';
import type { Log } from '../log.js';
import type { LinkHooks } from './container-link.js';
import type { DeviceAccess } from './device-access.js';
import type { Drivers } from './drivers.js';
import type { PortHolder } from './ports.js';

export interface SupervisorSettings {
  tree: CgroupTree;
  hierarchies: Hierarchies;
  privileges: Privileges;
  ports: PortHolder;
  /** After a host's boot all containers start. All at once, none would be up in time. */
  starts: Semaphore;
  /** The container's program (dist/container.js). */
  containerMain: string;
  /** The API's: programs do not reach it as a host of the Internet. */
  apiHost: string;
  devices: DeviceAccess;
  drivers: Drivers;
  log: Log;
  hooks: LinkHooks;
}
