/** `drvs down` asks by a file that the DRVMs be suspended before their containers stop, and reads the outcome from another. */

import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  capabilitiesOf,
  DrvsError,
  SUSPEND_AT_SHUTDOWN_MS,
  SUSPEND_NOTICE_PREFIX,
  SUSPEND_REPORT_FILE,
  SUSPEND_REQUEST_FILE,
  type SuspendReport,
} from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import type { ContainerSupervisor } from './container-supervisor.js';

/** `drvs down` may have been interrupted. */
const NOTICE_WAIT_MS = 5_000;
const POLL_MS = 20;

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
  const report = (await Promise.all(containers.map((container) => suspend(dataFolder, container)))).flat();
  try {
    // A second run, for containers that the first left behind, has less to say.
    writeFileSync(join(dataFolder, SUSPEND_REPORT_FILE), JSON.stringify(report), { flag: 'wx' });
  } catch (error) {
    console.error(`the outcome of the suspensions is not reported: ${(error as Error).message}`);
  }
}

async function suspend(dataFolder: string, container: ContainerSupervisor): Promise<SuspendReport> {
  const { spec } = container;
  if (spec === null || spec.storageOnly) return [];
  if (!capabilitiesOf(spec.dvos).suspension && container.report().processes === 0) return [];
  const drvm = spec.drvmName;
  const notice = join(dataFolder, SUSPEND_NOTICE_PREFIX + spec.drvmId);
  const params = { timeoutMs: SUSPEND_AT_SHUTDOWN_MS, unlessIdle: true };
  try {
    let result = await container.suspend({ ...params, unsaved: 'report' });
    if (result?.unsaved) {
      await announce(notice, [{ drvm, result }]);
      result = await container.suspend({ ...params, unsaved: 'end' });
    }
    return result === null ? [] : [{ drvm, result }];
  } catch (error) {
    return [{ drvm, error: DrvsError.from(error).message }];
  }
}

/** Resolves when `drvs down` has printed it. */
async function announce(path: string, notice: SuspendReport): Promise<void> {
  try {
    writeFileSync(`${path}.part`, JSON.stringify(notice));
    renameSync(`${path}.part`, path);
  } catch (error) {
    console.error(`the tasks that cannot be saved are not reported: ${(error as Error).message}`);
  }
  await poll(() => !existsSync(path), { timeoutMs: NOTICE_WAIT_MS, intervalMs: POLL_MS });
  rmSync(path, { force: true });
}
