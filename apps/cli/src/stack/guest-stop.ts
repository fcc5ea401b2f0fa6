import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { guestStopMs, VmSpec } from '@drvs/contracts';

/** The time that the slowest guest may add to a stop of the agents that have these data folders. */
export function longestGuestStopMs(...agentFolders: string[]): number {
  const running = agentFolders.flatMap((cwd) =>
    globSync('drvms/*/runtime.json', { cwd }).map((path) => join(cwd, path, '../spec.json')),
  );
  return Math.max(0, ...running.map((path) => guestStopMs(readVmSpec(path))));
}

function readVmSpec(path: string): VmSpec | undefined {
  try {
    return VmSpec.optional().parse(JSON.parse(readFileSync(path, 'utf8')).vm);
  } catch {
    // A stack with a damaged folder must still stop.
    return undefined;
  }
}
