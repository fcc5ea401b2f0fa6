/**
 * Containers with the old process format cannot run the programs of current ones, nor take their files. While a cluster
 * has agents of both kinds, DRVMs are kept from spanning them.
 */

import { compareReleases, DrvsError, hasOldProcessFormat, type Localizable } from '@drvs/contracts';
import { NEEDS_UPGRADE } from '@drvs/policy';
import { Transaction } from '../../platform/database/database.js';

export const hasCurrentAgent = (nodes: readonly { agentVersion: string }[]): boolean =>
  nodes.some(({ agentVersion }) => !hasOldProcessFormat(agentVersion));

/** Once another node is upgraded, one with an old agent gets no new slices. */
export const taintsOf = (
  { taints, agentVersion }: { taints: string[]; agentVersion: string },
  isAnyCurrent: boolean,
): string[] => (isAnyCurrent && hasOldProcessFormat(agentVersion) ? [...taints, NEEDS_UPGRADE] : taints);

/** Of the container that the slice runs, or would start. */
export const isOldContainer = (slice: {
  containerVersion: string | null;
  node: { agentVersion: string };
}): boolean => hasOldProcessFormat(slice.containerVersion ?? slice.node.agentVersion);

/** @throws DrvsError StateConflict if the agent or a container of a node for `linux` DRVMs is of an earlier release */
export async function requireLinuxRelease(
  tx: Pick<Transaction, 'node'>,
  release: string,
  refusal: (node: string) => Localizable,
): Promise<void> {
  const nodes = await tx.node.findMany({
    where: { foundTraits: { has: 'dvos:linux' } },
    select: {
      name: true,
      agentVersion: true,
      slices: { distinct: 'containerVersion', select: { containerVersion: true } },
    },
  });
  const old = nodes.find(({ agentVersion, slices }) =>
    [agentVersion, ...slices.flatMap(({ containerVersion }) => containerVersion ?? [])].some(
      (version) => compareReleases(version, release) < 0,
    ),
  );
  if (!old) return;
  throw new DrvsError('StateConflict', refusal(old.name), {
    hint: 'Ask a supra-administrator to finish the upgrade of the nodes.',
  });
}
