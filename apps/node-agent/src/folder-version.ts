import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { canUpgrade, compareReleases, DrvsError, FIRST_RELEASE, isVersion } from '@drvs/contracts';
import { StateFile } from '@drvs/drvmm-core/storage';
import { z } from 'zod';

const Written = z.object({ version: z.string().refine(isVersion) });

/**
 * Records that an agent of `version` uses the data folder.
 * @throws DrvsError, and changes nothing, unless that is the release that used it last or one that upgrades from it
 */
export function claimForVersion(folder: string, version: string): void {
  const path = join(folder, 'version.json');
  const file = StateFile.json(path, Written);
  const isOfFirstRelease = !existsSync(path) && existsSync(join(folder, 'agent.json'));
  const before = file.read()?.version ?? (isOfFirstRelease ? FIRST_RELEASE : null);
  if (before === version) return;
  if (before !== null && compareReleases(version, before) < 0) {
    throw new DrvsError(
      'StateConflict',
      `DRVS ${before} has used the data folder ${folder}, and this agent is the older ${version}`,
      { hint: `Install ${before} again. Nothing was changed, and running containers are not affected.` },
    );
  }
  if (before !== null && !canUpgrade(before, version)) {
    throw new DrvsError(
      'StateConflict',
      `DRVS ${before} has used the data folder ${folder}, and this agent's ${version} skips a release`,
      {
        hint: 'Upgrade one release at a time. Nothing was changed, and running containers are not affected.',
      },
    );
  }
  file.write(JSON.stringify({ version }));
}
