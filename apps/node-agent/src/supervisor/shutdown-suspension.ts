/** `drvs down` asks by a file that the DRVMs be suspended before their containers stop, and reads the outcome from another. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  capabilitiesOf,
  DrvsError,
  SUSPEND_AT_SHUTDOWN_MS,
  SUSPEND_REPORT_FILE,
  SUSPEND_REQUEST_FILE,
  type SuspendReport,
} from '@drvs/contracts';
import type { ContainerSupervisor } from './container-supervisor.js';

/** A request that no agent has served must not apply to a later stop of this node alone. */
export function forgetSuspendRequest(dataFolder: string): void {
  rmSync(join(dataFolder, SUSPEND_REQUEST_FILE), { force: true });
}

/** Every node of a DRVM asks, so that none stops its container before the primary has decided. Never rejects. */
export async function suspendIfRequested(
  dataFolder: string,
  containers: readonly ContainerSupervisor[],
): Promise<void> {
  if (!existsSync(join(dataFolder, SUSPEND_REQUEST_FILE))) return;
  const report = (await Promise.all(containers.map(suspend))).flat();
  try {
    // A second run, for containers that the first left behind, has less to say.
    writeFileSync(join(dataFolder, SUSPEND_REPORT_FILE), JSON.stringify(report), { flag: 'wx' });
  } catch (error) {
    console.error(`the outcome of the suspensions is not reported: ${(error as Error).message}`);
  }
}

async function suspend(container: ContainerSupervisor): Promise<SuspendReport> {
  const { spec } = container;
  if (spec === null || spec.storageOnly) return [];
  if (!capabilitiesOf(spec.dvos).suspension && container.report().processes === 0) return [];
  const drvm = spec.drvmName;
  try {
    const result = await container.suspend({ timeoutMs: SUSPEND_AT_SHUTDOWN_MS, unlessIdle: true });
    return result === null ? [] : [{ drvm, result }];
  } catch (error) {
    return [{ drvm, error: DrvsError.from(error).message }];
  }
}
