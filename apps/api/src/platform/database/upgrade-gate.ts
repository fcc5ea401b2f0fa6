/** Keeps an upgrade from starting while containers run that this release cannot work with. */

import { DrvsError, isTooOld, releaseBefore } from '@drvs/contracts';
import type pg from 'pg';
import type { Config } from '../config/config.js';
import { migrate } from './migrator.js';
import { wasLoadedFromDump } from './restore-detection.js';

export interface RunningContainer {
  tenant: string;
  drvm: string;
  node: string;
  version: string;
}

/** Valid in the schema of every release. That of 0.1.0 has no `container_version`. */
const RUNNING_CONTAINERS = `
  SELECT tenant.name AS tenant, drvm.name AS drvm, node.name AS node,
    coalesce(to_jsonb(slice) ->> 'container_version', node.agent_version) AS version
  FROM slice JOIN node ON node.id = slice.node_id JOIN drvm ON drvm.id = slice.drvm_id JOIN tenant ON tenant.id = drvm.tenant_id
  WHERE slice.container_state IN ('starting', 'running', 'degraded')
  ORDER BY 1, 2, 3`;

/** Names the containers that are too old for `version`, by DRVM. Empty if there are none. */
export function nameOldContainers(containers: readonly RunningContainer[], version: string): string {
  const old = containers.filter((container) => isTooOld(container.version, version));
  return [...Map.groupBy(old, ({ tenant, drvm }) => `${tenant}/${drvm}`)]
    .map(([drvm, own]) => `${drvm} (${own.map((each) => `${each.node}: ${each.version}`).join(', ')})`)
    .join(', ');
}

/** As `migrate`. @throws DrvsError StateConflict, before any change, if the database records such containers */
export function upgradeDatabase({
  databaseUrl,
  version,
  stoppedNodes,
}: Pick<Config, 'databaseUrl' | 'version' | 'stoppedNodes'>): Promise<string[]> {
  return migrate(databaseUrl, undefined, async (client: pg.Client) => {
    // A dump does not say what runs now, and it can be loaded again.
    if (await wasLoadedFromDump(client)) return;
    const { rows } = await client.query<RunningContainer>(RUNNING_CONTAINERS);
    const running = rows.filter(({ node }) => !stoppedNodes.includes(node));
    const names = nameOldContainers(running, version);
    if (!names) return;
    throw new DrvsError(
      'StateConflict',
      `these DRVMs run containers that are too old for ${version}: ${names}`,
      {
        hint: `Nothing was changed. Start the former release again. Then stop these DRVMs, or upgrade all their containers to ${releaseBefore(version)} first. If a node is off or its containers have ended, name it in DRVS_STOPPED_NODES.`,
      },
    );
  });
}
