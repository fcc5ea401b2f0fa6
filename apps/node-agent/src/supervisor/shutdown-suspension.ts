/** Suspends DRVMs before their containers stop. `drvs down` asks for that by a file, and reads the outcome from another. */

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  capabilitiesOf,
  DrvsError,
  SUSPEND_AT_SHUTDOWN_MS,
  SUSPEND_REPORT_FILE,
  SUSPEND_REQUEST_FILE,
  type SuspendReport,
  SuspendRequest,
  valueOr,
} from '@drvs/contracts';
import type { Log } from '../log.js';
import type { ContainerSupervisor } from './container-supervisor.js';

/** Stands for a request that cannot be read. */
const CAUTIOUS: SuspendRequest = { unsaved: 'keep', saved: [] };

/** A request that no agent has served must not apply to a later stop of this node alone. */
export function forgetSuspendRequest(dataFolder: string): void {
  rmSync(join(dataFolder, SUSPEND_REQUEST_FILE), { force: true });
}

/**
 * Every node of a DRVM asks, so that none stops its container before the primary has decided. Never rejects.
 * @returns the containers that may be stopped
 */
export async function suspendIfRequested(
  dataFolder: string,
  containers: readonly ContainerSupervisor[],
): Promise<readonly ContainerSupervisor[]> {
  const path = join(dataFolder, SUSPEND_REQUEST_FILE);
  if (!existsSync(path)) return containers;
  const request = valueOr(() => SuspendRequest.parse(JSON.parse(readFileSync(path, 'utf8'))), CAUTIOUS);
  const reports = await Promise.all(containers.map((container) => suspend(container, request)));
  try {
    // A second run, for containers that the first left behind, has less to say.
    writeFileSync(join(dataFolder, SUSPEND_REPORT_FILE), JSON.stringify(reports.flat()), { flag: 'wx' });
  } catch (error) {
    console.error(`the outcome of the suspensions is not reported: ${(error as Error).message}`);
  }
  return containers.filter((_, at) => !reports[at]![0]?.keepsRunning);
}

/** For a container that cannot outlive the agent, while the DRVM's other nodes may stay. Never rejects. */
export async function suspendBeforeStop(container: ContainerSupervisor, log: Log): Promise<void> {
  const [report] = await suspend(container, { unsaved: 'end', saved: [] }, container.spec?.index);
  if (report?.error || report?.result?.unsaved) log.warn(report, 'programs on this node end unsaved');
  else if (report) log.info(report, 'programs saved');
}

async function suspend(
  container: ContainerSupervisor,
  { unsaved, saved }: SuspendRequest,
  leaving?: number,
): Promise<SuspendReport> {
  const { spec } = container;
  if (spec === null || spec.storageOnly || saved.includes(spec.drvmId)) return [];
  // A kind without suspension keeps its queue, and runs the interrupted jobs again.
  const { suspension } = capabilitiesOf(spec.dvos);
  if (!suspension && container.report().processes === 0) return [];
  const { drvmName: drvm, drvmId } = spec;
  const mayEnd = unsaved === 'end';
  try {
    const params = { timeoutMs: SUSPEND_AT_SHUTDOWN_MS, unlessIdle: true, leaving };
    const result = await container.suspend({ ...params, unsaved: mayEnd ? 'end' : undefined });
    return result === null ? [] : [{ drvm, drvmId, result }];
  } catch (error) {
    return [{ drvm, drvmId, error: DrvsError.from(error).message, keepsRunning: suspension && !mayEnd }];
  }
}
