import { joinMessages, type Localizable, msg } from '@drvs/contracts';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import { nodeState } from '../../cluster/nodes/node-view.js';
import { pinnedName } from '../../drvms/model/drvm-image.js';
import type { Node } from '../../gen/client.js';
import { missingImages } from '../../images/missing-images.js';
import type { Transaction } from '../../platform/database/database.js';
import { failed, ok, someOf, type Verdict, warning } from './findings.js';

const REMEDIES = {
  restore: msg`Run \`drvs backup restore DRVM --lost\` for a DRVM that uses it; its files and programs stay.`,
  import: msg`Backups of DRVS 0.2.0 hold no images. Import the same archive under another name, or copy images/ back from the old pool. Failing that, get the files with another image: \`drvs backup restore DRVM --as NAME --image OTHER\`.`,
  unused: msg`Delete an image that no DRVM uses, and import or build it again.`,
  backUp: msg`Run \`drvs backup create DRVM\` for a DRVM that uses it.`,
};

const poolOf = ({ foundTraits }: Node): string | undefined =>
  foundTraits.find((trait) => trait.startsWith('pool:'));

/** Whether each image is in the pool of its DRVMs, and in a backup if they are. Undefined where there are no images. */
export async function checkImages(tx: Transaction, links: AgentLinks): Promise<Verdict | undefined> {
  const images = await tx.image.findMany({ include: { tenant: true }, orderBy: { id: 'asc' } });
  if (images.length === 0) return undefined;
  const nodes = await tx.node.findMany({ orderBy: { name: 'asc' } });
  const missing = await missingByPool(nodes, links, [...new Set(images.map(({ digest }) => digest))]);
  if (missing.size === 0)
    return warning(msg`no node with a storage pool responds`, msg`See the checks of the nodes.`);
  const drvms = await tx.drvm.findMany({
    where: { image: { not: null } },
    include: { slices: true },
    orderBy: { id: 'asc' },
  });
  const backups = await tx.$queryRaw<{ drvmId: string; digest: string | null }[]>`
    SELECT DISTINCT drvm_id::text AS "drvmId", manifest #>> '{drvm,image,digest}' AS digest FROM backup
    WHERE damage IS NULL AND manifest #> '{drvm,request,image}' IS NOT NULL`;
  const poolOfNode = new Map(nodes.map((node) => [node.id, poolOf(node)]));
  const problems = images.flatMap((image): { text: Localizable; remedy: keyof typeof REMEDIES }[] => {
    const name = `${image.tenant.name}~${image.name}`;
    const lacks = (pool?: string): boolean => missing.get(pool ?? '')?.includes(image.digest) === true;
    const users = drvms.filter(
      (drvm) => drvm.tenantId === image.tenantId && drvm.image === pinnedName(image),
    );
    const stranded = users.filter(({ slices }) => slices.some(({ nodeId }) => lacks(poolOfNode.get(nodeId))));
    const isBackedUp = backups.some(({ digest }) => digest === image.digest);
    if (stranded.length > 0) {
      const text = msg`${name} of ${someOf(stranded.map((drvm) => drvm.name))} is not in the storage pool`;
      return [
        isBackedUp ? { text, remedy: 'restore' } : { text: msg`${text}, nor in a backup`, remedy: 'import' },
      ];
    }
    if ([...missing.keys()].every(lacks) && users.length === 0)
      return [{ text: msg`${name} is not in the storage pool`, remedy: 'unused' }];
    const hasOldBackups = users.some(({ id }) => backups.some(({ drvmId }) => drvmId === id));
    return hasOldBackups && !isBackedUp
      ? [{ text: msg`${name} is not in the backups of its DRVMs`, remedy: 'backUp' }]
      : [];
  });
  if (problems.length === 0) return ok(msg`${images.length} in the storage pool`);
  const isFatal = ({ remedy }: (typeof problems)[number]): boolean =>
    remedy === 'restore' || remedy === 'import';
  const ordered = [...problems.filter(isFatal), ...problems.filter((problem) => !isFatal(problem))];
  return (problems.some(isFatal) ? failed : warning)(
    someOf(ordered.map(({ text }) => text)),
    joinMessages([...new Set(ordered.map(({ remedy }) => REMEDIES[remedy]))], ' '),
  );
}

/** Asks the first node of each pool that responds. The checks of the nodes report the others. */
async function missingByPool(
  nodes: readonly Node[],
  links: AgentLinks,
  digests: string[],
): Promise<Map<string, string[]>> {
  const missing = new Map<string, string[]>();
  for (const node of nodes) {
    const pool = poolOf(node);
    if (pool === undefined || missing.has(pool) || ['down', 'off'].includes(nodeState(node, 0, Date.now())))
      continue;
    const found = await links
      .reach(node.id, node.name)
      .then((agent) => missingImages(agent, digests))
      .catch(() => null);
    if (found !== null) missing.set(pool, found);
  }
  return missing;
}
