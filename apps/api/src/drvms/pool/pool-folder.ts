/** The only place from which the files of a DRVM in a storage pool are deleted. */
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { Transaction } from '../../platform/database/database.js';
import { AGENT_CALL, describeCopy } from './stored-copy.js';

/**
 * For the deletion of a DRVM, after that of its slices. A slice that is still there is newer than the database, and
 * may be adopted. @returns why the folder stays, or null @throws DrvsError when no node can delete it
 */
export async function deletePoolFolder(
  tx: Transaction,
  links: AgentLinks,
  drvmId: string,
  slices: readonly { nodeId: string; nodeName: string }[],
): Promise<Localizable | null> {
  const reached = await Promise.allSettled(
    slices.map(async ({ nodeId, nodeName }) => {
      const agent = await links.reach(nodeId, nodeName);
      return { agent, hasSlice: Boolean(await describeCopy(agent, drvmId)) };
    }),
  );
  const nodes = reached.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  const folder = msg`its folder drvms/${drvmId} in the storage pool`;
  if (nodes.length === 0) return msg`its nodes are down; ${folder} is deleted when one comes back`;
  if (nodes.some(({ hasSlice }) => hasSlice) || !(await isDeletedForGood(tx, drvmId)))
    return msg`${folder} is kept, as a node may have a newer version of the DRVM`;
  await deleteThrough(
    nodes.map(({ agent }) => agent),
    drvmId,
  );
  return null;
}

/** For a node that comes back with a slice of a DRVM that was deleted meanwhile. */
export async function deleteLeftPoolFolder(
  tx: Transaction,
  agent: AgentCalls,
  drvmId: string,
): Promise<void> {
  const isRecorded = (await tx.drvm.count({ where: { id: drvmId } })) > 0;
  if (!isRecorded && (await isDeletedForGood(tx, drvmId))) await deleteThrough([agent], drvmId);
}

async function isDeletedForGood(tx: Transaction, drvmId: string): Promise<boolean> {
  const tombstones = await tx.drvmTombstone.count({ where: { drvmId, nodeId: null, isHeld: false } });
  return tombstones > 0 && (await tx.quarantinedCopy.count({ where: { drvmId } })) === 0;
}

/** Every node is asked, as one may have another pool. A failure matters unless some node has deleted the folder. */
async function deleteThrough(agents: readonly AgentCalls[], drvmId: string): Promise<void> {
  const outcomes = await Promise.allSettled(
    agents.map((agent) => agent.call('pool.deleteFolder', { drvmId }, AGENT_CALL)),
  );
  if (outcomes.some((outcome) => outcome.status === 'fulfilled' && outcome.value.result.wasFound)) return;
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome.status === 'fulfilled') continue;
    const { code, texts } = DrvsError.from(outcome.reason);
    throw new DrvsError(code, msg`${agents[at]!.nodeName}: ${texts.message}`, {
      hint: texts.hint ? msg`${texts.hint} Then delete the DRVM again.` : 'Then delete the DRVM again.',
    });
  }
}
