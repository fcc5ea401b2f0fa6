/** An agent's use of native/host/backup-probe.c. */
import { join } from 'node:path';
import { execute } from '../../host/programs.js';
import { hostProgramFolder } from './init-program.js';

export const backupProbePath = async (): Promise<string> =>
  join(await hostProgramFolder(), 'drvs-backup-probe');

/** The inode numbers of the files that the processes have open or mapped for writing, in any file system. */
export async function inodesOpenForWriting(pids: readonly number[]): Promise<string[]> {
  const output = await execute(await backupProbePath(), ['writers'], { input: pids.join('\n') });
  return [...new Set(output.split('\n').filter(Boolean))];
}
