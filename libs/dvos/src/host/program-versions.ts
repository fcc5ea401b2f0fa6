/** Reports the versions of the programs that isolate and move users' work, and refreshes those that the agent has fetched. */

import { DrvsError, joinMessages, msg, type Verdict, verdictOf } from '@drvs/contracts';
import { installedPackages, reasonOf } from '@drvs/drvmm-core/host';
import { addGeneration, currentGeneration } from './program-generations.js';
import { type InstalledProgram, versionOf } from './programs.js';
import { compareVersions, describeRange, isInRange, type VersionRange } from './tested-versions.js';

export interface VersionedProgram {
  readonly name: string;
  readonly tested: VersionRange;
  /** The copy that the node uses, if it has one. Fetches nothing. */
  find(): Promise<InstalledProgram | undefined>;
}

/** Undefined on a node that has none of the programs yet. */
export async function diagnosePrograms(programs: readonly VersionedProgram[]): Promise<Verdict | undefined> {
  const checks = programs.map(async ({ name, tested, find }) => {
    const installed = await find();
    if (installed === undefined) return [];
    const version = await versionOf(installed.path).catch(() => undefined);
    const isTested = version !== undefined && isInRange(version, tested);
    const state =
      version === undefined ? msg`does not run` : isTested ? version : msg`${version} is untested`;
    const origin = installed.fetched ? msg`fetched` : msg`the host's`;
    return [{ isTested, text: msg`${name} ${state} (${origin}; tested: ${describeRange(tested)})` }];
  });
  const found = (await Promise.all(checks)).flat();
  if (found.length === 0) return undefined;
  const detail = joinMessages(
    found.map(({ text }) => text),
    ', ',
  );
  if (found.every(({ isTested }) => isTested)) return verdictOf('ok', detail);
  const remedy = msg`Install a tested version on the node. \`drvs node refresh\` updates a fetched program that is too old.`;
  return verdictOf('warning', detail, remedy);
}

/**
 * The failure of one program does not keep the others from being refreshed.
 * @returns a line about each program. @throws DrvsError with all lines, if one has failed
 */
export async function refreshPrograms(
  programs: readonly VersionedProgram[],
  allowUntested: boolean,
): Promise<string[]> {
  const lines: string[] = [];
  let hasFailed = false;
  for (const program of programs) {
    const outcome = await refresh(program, allowUntested).catch((error: unknown) => {
      hasFailed = true;
      return `stays as it is: ${reasonOf(error)}`;
    });
    lines.push(`${program.name} ${outcome}`);
  }
  if (hasFailed) throw new DrvsError('StateConflict', lines.join('; '));
  return lines;
}

async function refresh({ tested, find }: VersionedProgram, allowUntested: boolean): Promise<string> {
  const installed = await find();
  if (installed === undefined) return 'is fetched when it is first needed';
  // A refresh also repairs a copy that no longer runs.
  const before = await versionOf(installed.path).catch(() => undefined);
  const { fetched } = installed;
  if (fetched === undefined) return `is the host's own (${installed.path}): update it there`;
  let after = '';
  const isNew = await addGeneration(fetched.base, async (folder) => {
    after = await versionOf(await fetched.fetchInto(folder, allowUntested));
    const [offered, present] = await Promise.all(
      [folder, currentGeneration(fetched.base)].map(installedPackages),
    );
    if (after === before && offered === present) return false;
    // An older program may be unable to read what the newer one has saved.
    if (before !== undefined && compareVersions(after, before) < 0)
      throw new Error(`the mirror has ${after}, which is older than ${before}`);
    if (!allowUntested && !isInRange(after, tested))
      throw new Error(`the mirror has ${after}, and DRVS is tested with ${describeRange(tested)}`);
    return true;
  });
  if (!isNew) return `${after} is up to date`;
  return after === before
    ? `${after} has the latest packages now`
    : `was updated from ${before ?? 'a damaged copy'} to ${after}`;
}
