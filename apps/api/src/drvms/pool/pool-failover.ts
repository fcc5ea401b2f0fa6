/** Any slice of a DRVM with pooled files can become its primary. For a failover without a fence, see silent-primaries.ts. */

import { capabilitiesOf, DrvsError, DvosKind, msg, NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { isPresent } from '../../platform/resources/parking.js';
import { lockDrvm } from '../model/drvm-view.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { isEvicted, type SpecifiedDrvm, specifiedDrvm } from '../specs/container-spec.js';

type SpecifiedSlice = SpecifiedDrvm['slices'][number];

const POOLED_KINDS = DvosKind.options.filter((kind) => capabilitiesOf(kind).pooledFiles);
/** A switchover adds one, and the database may have missed the last. */
const EPOCH_STEP = 2;

export const isHeard = ({ node }: SpecifiedSlice): boolean =>
  Date.now() - (node.lastSeenAt?.getTime() ?? 0) <= NODE_DOWN_AFTER_MS;

/** After a node was fenced, or has come back: its DRVMs with pooled files get their new peers and primary. */
export async function applyFence(tx: Transaction, nodeId: string): Promise<void> {
  const drvms = await tx.drvm.findMany({
    where: { dvos: { in: POOLED_KINDS }, slices: { some: { nodeId } } },
    select: { id: true },
    orderBy: { id: 'asc' },
  });
  for (const { id } of drvms) {
    await lockDrvm(tx, id, 'NO KEY UPDATE');
    await replaceFencedPrimary(tx, id);
    await sliceRepository.renewSpecsOfDrvm(tx, id);
  }
}

/** Does nothing unless the primary's node is fenced and another slice can take over. The caller has locked the DRVM. */
export async function replaceFencedPrimary(tx: Transaction, drvmId: string): Promise<void> {
  const drvm = await specifiedDrvm(tx, drvmId);
  const primary = drvm.slices.find(({ index }) => index === drvm.homeIndex);
  const successor = primary && isEvicted(drvm, primary) ? successorOf(drvm) : undefined;
  if (!primary || !successor) return;
  await failOver(tx, drvm, successor, `${primary.node.name} is fenced; its files are in the storage pool`);
}

/** Appoints the successor, and records why. The caller has locked the DRVM. */
export async function failOver(
  tx: Transaction,
  drvm: SpecifiedDrvm,
  successor: SpecifiedSlice,
  reason: string,
): Promise<void> {
  await appointPrimary(tx, drvm, successor);
  await recordEvent(tx, {
    kind: 'home.moved',
    ...aboutDrvm(drvm),
    nodeId: successor.nodeId,
    node: successor.node.name,
    text: `the primary of ${drvm.name} fails over to ${successor.node.name}, because ${reason}`,
  });
}

export const successorOf = (drvm: SpecifiedDrvm): SpecifiedSlice | undefined => successorsOf(drvm)[0];

/** The other slices that are up, best first: those with a container, and among them those with the most memory. */
export function successorsOf(drvm: SpecifiedDrvm): SpecifiedSlice[] {
  const hasContainer = ({ certificate }: SpecifiedSlice): number => Number(certificate !== null);
  return drvm.slices
    .filter(isPresent)
    .filter(
      (slice) =>
        slice.index !== drvm.homeIndex && !slice.leaving && isHeard(slice) && !isEvicted(drvm, slice),
    )
    .sort((a, b) => hasContainer(b) - hasContainer(a) || b.heldMemoryMiB - a.heldMemoryMiB);
}

/** Only when the present primary does not run, or its successor can lock it out. */
export async function appointPrimary(
  tx: Transaction,
  drvm: SpecifiedDrvm,
  { index }: SpecifiedSlice,
): Promise<void> {
  await drvmRepository.advancePrimary(tx, drvm.id, {
    homeIndex: index,
    homeEpoch: drvm.homeEpoch + EPOCH_STEP,
  });
  await sliceRepository.renewSpecsOfDrvm(tx, drvm.id);
}

export const notFenced = ({ name }: SpecifiedDrvm, { node }: SpecifiedSlice): DrvsError =>
  new DrvsError(
    'StateConflict',
    msg`${node.name} is down but not fenced, so programs of ${name} may still run there`,
    {
      hint: msg`Bring it back, or fence it: \`drvs node fence ${node.name}\`.`,
    },
  );
