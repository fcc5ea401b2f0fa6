import type { ResizeChange } from '@drvs/contracts';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { OperationsService } from '../../operations/operations.service.js';
import type { Actor } from '../../platform/access/actor.js';
import type { Transaction } from '../../platform/database/database.js';
import { onDrvm } from '../model/drvm-view.js';
import { recordDone } from '../slice-changes/change-records.js';
import { insertSlice, largest, writeTerms } from '../slice-changes/slice-terms.js';
import { specifiedDrvm } from '../specs/container-spec.js';
import type { Adoption } from './adoption-writes.js';

/**
 * During a resize a DRVM holds both its former and its new resources. This puts the ledger as it was at that point and starts
 * the same operation again, which ends with the new size or rolls back to the former one.
 * @returns whether there was such a resize
 */
export async function resumeAdoptedResize(
  tx: Transaction,
  operations: OperationsService,
  actor: Actor,
  { drvmId, latest, members, resize }: Adoption,
): Promise<boolean> {
  if (!latest) return false;
  const drvm = await specifiedDrvm(tx, drvmId);
  const sliceOn = (name: string) => drvm.slices.find(({ node }) => node.name === name);
  // The spec of a slice can be older than the end of its resize.
  for (const { node, spec } of members) {
    const own = spec.definition?.resize?.find((change) => change.node === node);
    if (own?.kind === 'resize') await writeTerms(tx, sliceOn(node)!.id, own.after);
  }
  const changes: ResizeChange[] = [];
  const done: ResizeChange[] = [];
  for (const change of resize) {
    const slice = sliceOn(change.node);
    if (change.kind === 'resize') {
      if (!slice) continue;
      await writeTerms(tx, slice.id, largest(change.before, change.after));
      changes.push({ ...change, sliceId: slice.id });
      continue;
    }
    const isAddition = change.kind === 'add';
    const terms = isAddition ? change.after : change.before;
    const sliceId = slice?.id ?? (await insertSlice(tx, drvm, change.nodeId, terms));
    await writeTerms(tx, sliceId, terms);
    if (!isAddition && !slice) await sliceRepository.setDeparture(tx, { id: sliceId }, { leaving: true });
    changes.push({ ...change, sliceId });
    if (isAddition ? slice?.certificate : !slice) done.push({ ...change, sliceId });
  }
  if (changes.length === 0) return false;
  const request = { kind: 'drvm.reconfigure', ...onDrvm(drvm), params: { changes }, actor } as const;
  const { id: operationId } = await operations.start(tx, request);
  for (const change of done) await recordDone(tx, drvmId, operationId, change);
  return true;
}
