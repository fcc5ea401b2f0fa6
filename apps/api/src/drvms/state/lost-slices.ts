import type { NodeRow } from '../../cluster/nodes/node-view.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { drvmRepository } from './drvm.repository.js';

/** What the DRVMs had on the node is gone: they are told, and those that lost their home have failed. */
export async function loseSlices(tx: Transaction, node: NodeRow, by: string): Promise<void> {
  await sliceRepository.remove(tx, { nodeId: node.id });
  for (const drvmId of new Set(node.slices.map((slice) => slice.drvmId))) {
    const drvm = await tx.drvm.findUnique({
      where: { id: drvmId },
      include: { slices: { select: { index: true } }, tenant: { select: { name: true } } },
    });
    if (!drvm) continue;
    const hasHome = drvm.slices.some(({ index }) => index === drvm.homeIndex);
    const what = hasHome ? 'a slice' : 'its primary, with its servers and files,';
    await drvmRepository.revise(tx, drvmId, {
      ...(hasHome ? {} : { state: 'failed' as const }),
      detail: `${what} was lost with the node ${node.name}`,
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
