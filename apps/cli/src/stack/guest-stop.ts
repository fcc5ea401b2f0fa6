import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { guestStopMs, VmSpec } from '@drvs/contracts';

/** The time that the slowest guest may add to a stop of the agents that have these data folders. */
export function longestGuestStopMs(...agentFolders: string[]): number {
  const running = agentFolders
    .flatMap(drvmFoldersOf)
    .filter((folder) => existsSync(join(folder, 'runtime.json')));
  return Math.max(0, ...running.map((folder) => guestStopMs(readVmSpec(join(folder, 'spec.json')))));
}

/** The packaged command line also runs on Node 20, which has no `globSync`. */
function drvmFoldersOf(agentFolder: string): string[] {
  try {
    return readdirSync(join(agentFolder, 'drvms')).map((name) => join(agentFolder, 'drvms', name));
  } catch {
    // The agent has had no DRVM, or its folder is damaged.
    return [];
  }
}

function readVmSpec(path: string): VmSpec | undefined {
  try {
    return VmSpec.optional().parse(JSON.parse(readFileSync(path, 'utf8')).vm);
  } catch {
    // A stack with a damaged folder must still stop.
    return undefined;
  }
}
