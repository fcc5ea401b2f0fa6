import { capabilitiesOf, DrvsError, msg, textFields } from '@drvs/contracts';
import type { NodeRow } from '../../cluster/nodes/node-view.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { isPresent } from '../../platform/resources/parking.js';
import { lockDrvm } from '../model/drvm-view.js';
import { notFenced, replaceFencedPrimary } from '../pool/pool-failover.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { isEvicted, specifiedDrvm } from '../specs/container-spec.js';

/** What the DRVMs had on the node is gone: they get an event, and those that lost their primary have failed. */
export async function loseSlices(tx: Transaction, node: NodeRow, by: string): Promise<void> {
  for (const { drvmId } of node.slices) await requireSurvives(tx, drvmId, node);
  await sliceRepository.remove(tx, { nodeId: node.id });
  for (const drvmId of new Set(node.slices.map((slice) => slice.drvmId))) {
    const drvm = await tx.drvm.findUnique({
      where: { id: drvmId },
      include: { slices: { select: { index: true } }, tenant: { select: { name: true } } },
    });
    if (!drvm) continue;
    const hasPrimary = drvm.slices.some(({ index }) => index === drvm.homeIndex);
    const what = hasPrimary ? 'a slice' : 'its primary, with its servers and files,';
    await drvmRepository.revise(tx, drvmId, {
      ...(hasPrimary ? {} : { state: 'failed' as const }),
      ...textFields('detail', msg`${what} was lost with the node ${node.name}`),
    });
    await recordEvent(tx, {
      kind: 'drvm.slice-lost',
      ...aboutDrvm(drvm),
      nodeId: node.id,
      node: node.name,
      text: `${drvm.name} lost ${what} with ${node.name}, which ${by} removed`,
    });
  }
}

/** A DRVM with pooled files takes a removed slice for a fenced one, and need not be lost with any node. */
async function requireSurvives(tx: Transaction, drvmId: string, { id, name }: NodeRow): Promise<void> {
  await lockDrvm(tx, drvmId, 'NO KEY UPDATE');
  await replaceFencedPrimary(tx, drvmId);
  const drvm = await specifiedDrvm(tx, drvmId);
  const slice = drvm.slices.find(({ nodeId }) => nodeId === id);
  if (!slice || !isPresent(slice) || !capabilitiesOf(drvm.dvos).pooledFiles) return;
  if (!isEvicted(drvm, slice)) throw notFenced(drvm, slice);
  if (slice.index !== drvm.homeIndex) return;
  throw new DrvsError('StateConflict', msg`no other node can take over ${drvm.name} from ${name}`, {
    hint: msg`Its files are in the storage pool. Rebuild it first: \`drvs plan evacuate ${name} --apply\`.`,
  });
}
