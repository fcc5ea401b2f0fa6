/** Has the agents suspend their DRVMs when they are next asked to stop, and reports what became of each. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  SUSPEND_REPORT_FILE,
  SUSPEND_REQUEST_FILE,
  SuspendReport,
  type UnsavedPrograms,
  valueOr,
} from '@drvs/contracts';
import { Failure } from '../failure.js';

/**
 * @param agentFolders the data folders of all agents
 * @returns what to call when they have stopped, which returns the DRVMs that keep running, each with the cause
 */
export function requestSuspension(
  agentFolders: readonly string[],
  unsaved: UnsavedPrograms,
  report: (text: string) => void,
): () => Map<string, string> {
  const folders = agentFolders.filter((folder) => existsSync(folder));
  const clear = (name: string): void => {
    for (const folder of folders) rmSync(join(folder, name), { force: true });
  };
  clear(SUSPEND_REPORT_FILE);
  try {
    for (const folder of folders) writeFileSync(join(folder, SUSPEND_REQUEST_FILE), unsaved);
  } catch (error) {
    clear(SUSPEND_REQUEST_FILE);
    throw new Failure('StateConflict', `the DRVMs cannot be suspended: ${(error as Error).message}`, {
      hint: 'Nothing was stopped. `drvs down --no-suspend` ends their programs.',
    });
  }
  return () => {
    const reports = folders.flatMap(readReport);
    const running = new Map(
      reports.filter(({ keepsRunning }) => keepsRunning).map((each) => [each.drvm, each.error!]),
    );
    const stopped = reports.filter(({ drvm }) => !running.has(drvm));
    for (const line of new Set([...describeUnsaved(stopped), ...describeSuspensions(stopped)])) report(line);
    clear(SUSPEND_REQUEST_FILE);
    clear(SUSPEND_REPORT_FILE);
    return running;
  };
}

/** Whether the agent has left a container running on purpose. */
export const keepsContainers = (agentFolder: string): boolean =>
  existsSync(join(agentFolder, SUSPEND_REQUEST_FILE)) &&
  readReport(agentFolder).some(({ keepsRunning }) => keepsRunning);

/** An agent that was killed leaves none. */
function readReport(agentFolder: string): SuspendReport {
  const path = join(agentFolder, SUSPEND_REPORT_FILE);
  return valueOr(() => SuspendReport.parse(JSON.parse(readFileSync(path, 'utf8'))), []);
}

const describeUnsaved = (reports: SuspendReport): string[] =>
  reports.flatMap(({ drvm, result }) =>
    (result?.unsaved ?? []).map(({ pid, command, node, reason, restarts }) => {
      const fate = restarts ? 'has ended, and starts again at the next `up`' : 'has ended';
      return `warning: process ${pid} of ${drvm} (${command}) on ${node} could not be saved and ${fate}: ${reason}`;
    }),
  );

/** Each node of a DRVM reports on it. One that had no programs is not mentioned. */
function describeSuspensions(reports: SuspendReport): string[] {
  return [...Map.groupBy(reports, ({ drvm }) => drvm)].flatMap(([drvm, all]) => {
    const result = all.find((each) => each.result !== undefined)?.result;
    if (result === undefined)
      return [`warning: ${drvm} was stopped and its programs ended: ${all[0]!.error}`];
    const { processes } = result;
    return processes === 0
      ? []
      : [`${drvm} suspended with ${processes} ${processes === 1 ? 'process' : 'processes'}`];
  });
}
