/**
 * A fetched folder is never changed, because running processes load libraries and firmware from it. A refresh of the folder
 * `BASE` installs the generation `BASE.rTIME` beside it, and marks that as accepted after its checks.
 *
 * The package drvs-agent brings one more generation of some programs (scripts/package/programs.mjs), which is as old as
 * the package. So the later of an upgrade and a refresh decides what a node runs.
 */

import { existsSync, readdirSync, statSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { uptime } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { isComplete } from '@drvs/drvmm-core/host';

const ACCEPTED = '.accepted';

const isAccepted = (folder: string): boolean => existsSync(join(folder, ACCEPTED));
const timeOf = (folder: string): number => Number(/\.r(\d+)$/.exec(folder)?.[1] ?? 0);

/** Undefined for an agent that runs from a checkout, or from a package that was built without programs. */
export function packagedPrograms(): string | undefined {
  const folder = process.env.DRVS_PACKAGED_PROGRAMS;
  return folder && existsSync(folder) ? folder : undefined;
}

/** The package's copy of a folder of `programsFolder()`. */
export function packagedCopyOf(base: string): string | undefined {
  const folder = packagedPrograms();
  return folder && isComplete(join(folder, basename(base))) ? join(folder, basename(base)) : undefined;
}

/** In microseconds. dpkg keeps the times of files, but not those of folders. */
const madeAt = (folder: string): number =>
  timeOf(folder) ||
  Math.floor(statSync(join(folder, '.complete'), { throwIfNoEntry: false })?.mtimeMs ?? 0) * 1_000;

function refreshesOf(base: string): string[] {
  const names = existsSync(dirname(base)) ? readdirSync(dirname(base)) : [];
  return names
    .filter((name) => name === `${basename(base)}.r${timeOf(name)}`)
    .sort((a, b) => timeOf(b) - timeOf(a))
    .map((name) => join(dirname(base), name));
}

/** Newest first. The last one is `base`, which may not exist yet. */
export function generationsOf(base: string): string[] {
  const later = [...refreshesOf(base).filter(isAccepted), packagedCopyOf(base) ?? []].flat();
  return [...later.sort((a, b) => madeAt(b) - madeAt(a)), base];
}

export const currentGeneration = (base: string): string => generationsOf(base)[0]!;

/** @param install fills and checks the folder. If it throws or returns false, the current generation stays. */
export async function addGeneration(
  base: string,
  install: (folder: string) => Promise<boolean>,
): Promise<boolean> {
  await removeUnused(base);
  // The digits at the end keep the agents of one host apart. The order holds also after the clock was set back.
  const time = Math.max(Date.now() * 1_000, madeAt(currentGeneration(base)) + 1) + (process.pid % 1_000);
  const folder = `${base}.r${time}`;
  try {
    if (await install(folder)) await writeFile(join(folder, ACCEPTED), '');
    return isAccepted(folder);
  } finally {
    if (!isAccepted(folder)) await rm(folder, { recursive: true, force: true });
    await rm(join(dirname(folder), `.${basename(folder)}.lock`), { force: true });
  }
}

/** No process can use a generation that was replaced twice before the host booted. Earlier releases still use `base`. */
async function removeUnused(base: string): Promise<void> {
  const bootedAtMs = Date.now() - uptime() * 1_000;
  const old = refreshesOf(base).filter(
    (folder) => (statSync(folder, { throwIfNoEntry: false })?.ctimeMs ?? Infinity) < bootedAtMs,
  );
  const kept = old.filter(isAccepted).slice(0, 2);
  for (const folder of old) if (!kept.includes(folder)) await rm(folder, { recursive: true, force: true });
}
