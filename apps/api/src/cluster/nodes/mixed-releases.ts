import { compareReleases, DrvsError, type Localizable } from '@drvs/contracts';
import { Transaction } from '../../platform/database/database.js';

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
