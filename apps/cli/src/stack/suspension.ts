/** Has the agents suspend their DRVMs when they are next asked to stop, and reports what became of each. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  SUSPEND_NOTICE_PREFIX,
  SUSPEND_REPORT_FILE,
  SUSPEND_REQUEST_FILE,
  SuspendReport,
  valueOr,
} from '@drvs/contracts';

const NOTICE_POLL_MS = 100;

/** @param agentFolders the data folders of all agents. @returns what to call when they have stopped */
export function requestSuspension(
  agentFolders: readonly string[],
  report: (text: string) => void,
): () => void {
  const folders = agentFolders.filter((folder) => existsSync(folder));
  const clear = (name: string): void => {
    for (const folder of folders) rmSync(join(folder, name), { force: true });
  };
  clear(SUSPEND_REPORT_FILE);
  try {
    for (const folder of folders) writeFileSync(join(folder, SUSPEND_REQUEST_FILE), '');
  } catch (error) {
    clear(SUSPEND_REQUEST_FILE);
    report(`warning: the DRVMs are stopped and their programs end: ${(error as Error).message}`);
  }
  const reported = new Set<string>();
  const reportOnce = (lines: readonly string[]): void => {
    for (const line of lines) {
      if (!reported.has(line)) report(line);
      reported.add(line);
    }
  };
  const watch = setInterval(() => {
    for (const path of folders.flatMap(noticesIn)) {
      reportOnce(describeUnsaved(readReport(path)));
      rmSync(path, { force: true });
    }
  }, NOTICE_POLL_MS).unref();
  return () => {
    clearInterval(watch);
    const reports = folders.flatMap((folder) => readReport(join(folder, SUSPEND_REPORT_FILE)));
    reportOnce([...describeUnsaved(reports), ...describeSuspensions(reports)]);
    clear(SUSPEND_REQUEST_FILE);
    clear(SUSPEND_REPORT_FILE);
  };
}

function noticesIn(folder: string): string[] {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names
    .filter((name) => name.startsWith(SUSPEND_NOTICE_PREFIX) && !name.endsWith('.part'))
    .map((name) => join(folder, name));
}

/** An agent that was killed leaves none. */
function readReport(path: string): SuspendReport {
  return valueOr(() => SuspendReport.parse(JSON.parse(readFileSync(path, 'utf8'))), []);
}

const describeUnsaved = (reports: SuspendReport): string[] =>
  reports.flatMap(({ drvm, result }) =>
    (result?.unsaved ?? []).map(({ pid, command, node, reason, restarts }) => {
      const fate = restarts ? 'ends, and starts again at the next `up`' : 'ends';
      return `warning: process ${pid} of ${drvm} (${command}) on ${node} cannot be saved and ${fate}: ${reason}`;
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
