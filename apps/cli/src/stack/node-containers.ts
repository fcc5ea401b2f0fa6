/** What the data folder of an agent says about its containers. */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { guestStopMs, VmSpec, valueOr } from '@drvs/contracts';
import { z } from 'zod';
import { isAlive, type ProcessIdentity } from './process-identity.js';

const Runtime = z
  .object({ process: z.object({ pid: z.int().min(1), startTicks: z.number() }) })
  .transform(({ process }): ProcessIdentity => ({ pid: process.pid, startTime: String(process.startTicks) }));
const Spec = z.object({ vm: VmSpec.optional() });

/** A container that runs, or died unseen, has a runtime.json; stopping removes it. */
export const startedDrvmFolders = (agentFolder: string): string[] =>
  drvmFoldersOf(agentFolder).filter((folder) => existsSync(join(folder, 'runtime.json')));

export const runningContainersOf = (agentFolder: string): ProcessIdentity[] =>
  startedDrvmFolders(agentFolder)
    .flatMap((folder) => read(Runtime, join(folder, 'runtime.json')) ?? [])
    .filter(isAlive);

/** The time that the slowest guest may add to a stop of the agents that have these data folders. */
export function longestGuestStopMs(...agentFolders: string[]): number {
  const specs = agentFolders
    .flatMap(startedDrvmFolders)
    .map((folder) => read(Spec, join(folder, 'spec.json')));
  return Math.max(0, ...specs.map((spec) => guestStopMs(spec?.vm)));
}

function drvmFoldersOf(agentFolder: string): string[] {
  // The agent has had no DRVM, or its folder is damaged.
  return valueOr(
    () => readdirSync(join(agentFolder, 'drvms')).map((name) => join(agentFolder, 'drvms', name)),
    [],
  );
}

function read<T>(schema: z.ZodType<T>, path: string): T | undefined {
  // A stack with a damaged folder must still stop.
  return valueOr(() => schema.parse(JSON.parse(readFileSync(path, 'utf8'))), undefined);
}
