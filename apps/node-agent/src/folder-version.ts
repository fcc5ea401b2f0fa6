import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { compareReleases, DrvsError, isTooOld, isVersion, releaseBefore, valueOr } from '@drvs/contracts';
import { StateFile } from '@drvs/drvmm-core/storage';
import { bootId, isAlive } from '@drvs/dvos/host';
import { z } from 'zod';
import { drvmFolder } from './supervisor/drvm-folder.js';
import { Runtime } from './supervisor/drvm-store.js';

const Written = z.object({ version: z.string().refine(isVersion) });
const Named = z.object({ drvmName: z.string() });

/**
 * Records that an agent of `version` uses the data folder.
 * @throws DrvsError, and changes nothing, if a later release has used it
 */
export function claimForVersion(folder: string, version: string): void {
  const file = StateFile.json(join(folder, 'version.json'), Written);
  const before = file.read()?.version ?? null;
  if (before === version) return;
  if (before !== null && compareReleases(version, before) < 0) {
    throw new DrvsError(
      'StateConflict',
      `DRVS ${before} has used the data folder ${folder}, and this agent is the older ${version}`,
      { hint: `Install ${before} again. Nothing was changed, and running containers are not affected.` },
    );
  }
  file.write(JSON.stringify({ version }));
}

/**
 * Only reads, since the former agent may still hold the folder.
 * @throws DrvsError StateConflict if containers run there that an agent of `version` cannot work with
 */
export function requireNoOldContainers(folder: string, version: string): void {
  const old = globSync('drvms/*', { cwd: folder }).flatMap((path) => {
    const files = drvmFolder(join(folder, path));
    const runtime = readJson(files.runtime, Runtime);
    if (runtime?.boot !== bootId() || !isAlive(runtime.process) || !isTooOld(runtime.version, version))
      return [];
    return `${readJson(files.spec, Named)?.drvmName ?? basename(path)} (${runtime.version})`;
  });
  if (old.length === 0) return;
  throw new DrvsError(
    'StateConflict',
    `the containers of these DRVMs are too old for ${version}: ${old.sort().join(', ')}`,
    {
      hint: `Nothing was changed. Upgrade them to ${releaseBefore(version)} first, or end them with \`drvs-agent stop-containers\`, which keeps their files.`,
    },
  );
}

/** Undefined if the file is missing or damaged. */
const readJson = <T>(path: string, schema: z.ZodType<T>): T | undefined =>
  valueOr(() => schema.parse(JSON.parse(readFileSync(path, 'utf8'))), undefined);
