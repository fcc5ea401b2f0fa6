/** Has the agents suspend their DRVMs when they are next told to stop, and says what became of each. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SUSPEND_REPORT_FILE, SUSPEND_REQUEST_FILE, SuspendReport } from '@drvs/contracts';

/** @param agentFolders the data folders of all agents. @returns what to call when they have stopped */
export function requestSuspension(agentFolders: readonly string[], say: (text: string) => void): () => void {
  const folders = agentFolders.filter((folder) => existsSync(folder));
  const clear = (name: string): void => {
    for (const folder of folders) rmSync(join(folder, name), { force: true });
  };
  clear(SUSPEND_REPORT_FILE);
  try {
    for (const folder of folders) writeFileSync(join(folder, SUSPEND_REQUEST_FILE), '');
  } catch (error) {
    clear(SUSPEND_REQUEST_FILE);
    say(`warning: the DRVMs are stopped and their programs end: ${(error as Error).message}`);
  }
  return () => {
    for (const line of describeSuspensions(folders.flatMap(readReport))) say(line);
    clear(SUSPEND_REQUEST_FILE);
    clear(SUSPEND_REPORT_FILE);
  };
}

/** An agent that was killed leaves none. */
function readReport(folder: string): SuspendReport {
  try {
    return SuspendReport.parse(JSON.parse(readFileSync(join(folder, SUSPEND_REPORT_FILE), 'utf8')));
  } catch {
    return [];
  }
}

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
