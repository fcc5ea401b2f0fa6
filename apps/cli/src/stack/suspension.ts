/** Has the agents suspend their DRVMs when they are next asked to stop, and reports what became of each. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  SUSPEND_REPORT_FILE,
  SUSPEND_REQUEST_FILE,
  SuspendReport,
  type SuspendRequest,
  valueOr,
} from '@drvs/contracts';
import { Failure } from '../failure.js';

/** The DRVMs that still have containers after the agents have stopped. */
export interface Leftovers {
  /** Those that could not be saved, by name, each with the cause. */
  running: Map<string, string>;
  /** The ids of those whose primary had saved them and stopped before another node asked. */
  saved: string[];
}

/**
 * @param agentFolders the data folders of all agents
 * @returns what to call when they have stopped
 */
export function requestSuspension(
  agentFolders: readonly string[],
  request: SuspendRequest,
  report: (text: string) => void,
): () => Leftovers {
  const folders = agentFolders.filter((folder) => existsSync(folder));
  const clear = (name: string): void => {
    for (const folder of folders) rmSync(join(folder, name), { force: true });
  };
  clear(SUSPEND_REPORT_FILE);
  try {
    for (const folder of folders) writeFileSync(join(folder, SUSPEND_REQUEST_FILE), JSON.stringify(request));
  } catch (error) {
    clear(SUSPEND_REQUEST_FILE);
    throw new Failure('StateConflict', `the DRVMs cannot be suspended: ${(error as Error).message}`, {
      hint: 'Nothing was stopped. `drvs down --no-suspend` ends their programs.',
    });
  }
  return () => {
    const reports = folders.flatMap(readReport);
    const { running, saved } = leftoversOf(reports);
    const stopped = reports.filter(({ drvm, result }) => result || !running.has(drvm));
    for (const line of new Set([...describeUnsaved(stopped), ...describeSuspensions(stopped)])) report(line);
    clear(SUSPEND_REQUEST_FILE);
    clear(SUSPEND_REPORT_FILE);
    return { running, saved };
  };
}

function leftoversOf(reports: SuspendReport): Leftovers {
  const isSaved = (id?: string): boolean => reports.some(({ drvmId, result }) => drvmId === id && result);
  const kept = reports.filter(({ keepsRunning }) => keepsRunning);
  return {
    running: new Map(kept.filter(({ drvmId }) => !isSaved(drvmId)).map(({ drvm, error }) => [drvm, error!])),
    saved: kept.map(({ drvmId }) => drvmId!).filter(isSaved),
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
