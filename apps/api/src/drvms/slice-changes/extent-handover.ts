import { setTimeout as delay } from 'node:timers/promises';
import { capabilitiesOf, DrvsError, type ExtentStatus, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { primarySliceOf } from '../model/primary-slice.js';
import type { SpecifiedDrvm } from '../specs/container-spec.js';
import type { ContainerWork, SliceChangeOptions } from './container-work.js';

const POLL_MS = 250;
/** Polls without data on its way after which waiting is given up. Counted, not timed: a slow primary gets longer. */
const MAX_STUCK_POLLS = 60;
const GIB = 2 ** 30;

type Slice = SpecifiedDrvm['slices'][number];
type SliceExtents = ExtentStatus['slices'][number];

/** Any slice may have file data that the primary has no room for. It leaves or shrinks only when that is elsewhere. */
export class ExtentHandover {
  constructor(private readonly work: ContainerWork) {}

  /** Whether the DRVM has had remote extents, by the disks of this node and of the primary's. Works while it is stopped. */
  async isSpread(drvmId: string, nodeId: string): Promise<boolean> {
    const drvm = await this.work.drvm(drvmId);
    if (!capabilitiesOf(drvm.dvos).spreadFiles || drvm.authorityCertificate === null) return false;
    const primary = drvm.slices.find(({ index }) => index === drvm.homeIndex);
    for (const id of new Set([nodeId, primary?.nodeId ?? nodeId]))
      if ((await this.work.storedCopy(drvmId, id))?.extents !== undefined) return true;
    return false;
  }

  /**
   * Waits until a retiring slice has no extents. Of one that does not respond, the others must have copies.
   * @throws DrvsError StateConflict when data would be lost with it
   */
  async requireVacated(drvmId: string, sliceId: string, options: SliceChangeOptions): Promise<void> {
    await this.#await(drvmId, sliceId, options, (drvm, slice, own, status, isUp) => {
      if (!isUp) return requireOtherCopies(drvm, slice, own);
      if (own.heldBytes > 0 && status.usedBytes > status.usableBytes) throw tooLarge(drvm, slice, status);
      return own.heldBytes === 0 && own.isClean;
    });
  }

  /** After the disk of a slice has shrunk. @throws DrvsError StateConflict when its data finds no other place */
  async requireWithinDisk(drvmId: string, sliceId: string, options: SliceChangeOptions): Promise<void> {
    const drvm = await this.work.drvm(drvmId);
    if (!capabilitiesOf(drvm.dvos).spreadFiles || drvm.slices.length === 1) return;
    // Without its primary nothing can move now; the next one moves what is beyond a disk.
    if ((await this.work.storedCopy(drvmId, primarySliceOf(drvm).nodeId)) === undefined) return;
    await this.#await(drvmId, sliceId, options, (_drvm, _slice, own) => own.excessBytes === 0);
  }

  async #await(
    drvmId: string,
    sliceId: string,
    options: SliceChangeOptions,
    isDone: (
      drvm: SpecifiedDrvm,
      slice: Slice,
      own: SliceExtents,
      all: ExtentStatus,
      isUp: boolean,
    ) => boolean,
  ): Promise<void> {
    const deadline = new Deadline(options.withinMs);
    for (let stuck = 0; ; await delay(POLL_MS, undefined, { signal: options.signal })) {
      const { extents, links } = await this.work.primaryStatus(drvmId, options);
      const drvm = await this.work.drvm(drvmId);
      const slice = drvm.slices.find(({ id }) => id === sliceId);
      const own = extents?.slices.find((each) => each.index === slice?.index);
      if (!slice || (extents && own === undefined)) return;
      const isUp = !links.some((link) => link.index === slice.index && link.state === 'down');
      if (extents && own && isDone(drvm, slice, own, extents, isUp)) return;
      stuck = extents?.isMoving ? 0 : stuck + 1;
      if (stuck > MAX_STUCK_POLLS) throw notMoved(drvm, slice, extents);
      if (deadline.hasPassed)
        throw new DrvsError('Timeout', msg`file data of ${drvm.name} is still leaving ${slice.node.name}`);
    }
  }
}

function requireOtherCopies({ name }: SpecifiedDrvm, { node }: Slice, { soleFiles }: SliceExtents): true {
  if (soleFiles.length === 0) return true;
  throw new DrvsError(
    'StateConflict',
    msg`${node.name}, which is not responding, has the only copy of data of files in ${name}, such as ${soleFiles.join(', ')}`,
    {
      hint: 'Bring the node back. To go on without it, remove the files that `fsck` lists in a console, repeat this, and then restore a backup.',
    },
  );
}

function tooLarge(
  { name }: SpecifiedDrvm,
  { node }: Slice,
  { usedBytes, usableBytes }: ExtentStatus,
): DrvsError {
  const [used, usable] = [usedBytes / GIB, usableBytes / GIB];
  return new DrvsError(
    'StateConflict',
    msg`the files of ${name} take ${used.toFixed(3)} GiB, and without ${node.name} it has room for ${usable.toFixed(3)} GiB`,
    {
      hint: 'Remove files, or give the DRVM more disk.',
      details: { class: 'diskGiB', used, wanted: usable },
    },
  );
}

function notMoved({ name }: SpecifiedDrvm, { node }: Slice, status: ExtentStatus | undefined): DrvsError {
  const cause = status
    ? status.failure || msg`no node that responds has room for it`
    : msg`it has no primary`;
  return new DrvsError('StateConflict', msg`file data of ${name} cannot leave ${node.name}: ${cause}`, {
    hint: msg`The slice stays as it is. See \`drvs drvm show ${name}\`, then try again.`,
  });
}
