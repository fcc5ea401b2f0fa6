import { isDeepStrictEqual } from 'node:util';
import { type IncomingMove, type Localizable, msg } from '@drvs/contracts';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { operationRepository } from '../../operations/operation.repository.js';
import type { Transaction } from '../../platform/database/database.js';
import { isPresent } from '../../platform/resources/parking.js';
import { isReplicated } from '../model/protection.js';
import { recordOrphan } from '../slice-changes/change-records.js';
import { addSizes, termsFrom, writeTerms } from '../slice-changes/slice-terms.js';
import { guaranteedOf, type SpecifiedDrvm, specifiedDrvm, termsOf } from '../specs/container-spec.js';
import type { Adoption } from './adoption-writes.js';

type Slice = SpecifiedDrvm['slices'][number];

/**
 * A DRVM that was adopted in the middle of a move has the moving resources twice, and may have processes on both sides. This
 * records the move as one whose operation has ended, which is then rolled back like any other.
 * @returns a warning if there was such a move
 */
export async function rollBackAdoptedMove(
  tx: Transaction,
  { drvmId, tenantId, name, latest, members }: Adoption,
  requestedBy: string,
): Promise<Localizable[]> {
  if (!latest) return [];
  const drvm = await specifiedDrvm(tx, drvmId);
  for (const { spec } of members) {
    const move = spec.definition?.incoming;
    const source = drvm.slices.find(({ index }) => index === move?.sourceIndex);
    if (!move || !source || !isDeepStrictEqual(guaranteedOf(source), move.sourceGuaranteed)) continue;
    const target = drvm.slices.find(({ index }) => index === spec.index)!;
    if (!isPresent(source)) {
      await finishInLedger(tx, source, target, move);
      return [];
    }
    const { id: operationId } = await operationRepository.create(tx, {
      kind: 'drvm.resize',
      state: 'cancelled',
      subject: `drvm/${name}`,
      tenantId,
      drvmId,
      requestedBy,
      endedAt: new Date(),
    });
    const details = {
      sliceId: target.id,
      nodeId: target.nodeId,
      sourceId: source.id,
      sourceNodeId: source.nodeId,
    };
    const { merge } = move;
    await recordOrphan(tx, {
      drvmId,
      operationId,
      ...(merge
        ? {
            kind: 'resize',
            stage: 'taken',
            details: { ...details, before: termsFrom(merge), pids: merge.pids },
          }
        : {
            kind: 'move',
            stage: 'draining',
            details: { ...details, ...(isReplicated(drvm) && { hadReplicas: 0 }) },
          }),
    });
    await sliceRepository.setIncoming(tx, drvmId, { id: target.id, move });
    return [msg`its unfinished move from ${source.node.name} to ${target.node.name} is being rolled back`];
  }
  return [];
}

/** Nothing can return to a source whose node is fenced. It has no container, so it only gives up what has moved. */
async function finishInLedger(
  tx: Transaction,
  source: Slice,
  target: Slice,
  { merge }: IncomingMove,
): Promise<void> {
  const moved = merge ? addSizes(termsOf(target), merge, -1) : termsOf(target);
  const rest = addSizes(termsOf(source), moved, -1);
  if (rest.guaranteed.memoryMiB > 0) await writeTerms(tx, source.id, termsFrom(rest));
  else await sliceRepository.remove(tx, { id: source.id });
}
