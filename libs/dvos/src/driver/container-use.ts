import { type ContainerSpec, DrvsError, type Localizable, msg } from '@drvs/contracts';
import { guestMemoryBytes } from './container.js';

const MIB = 1_048_576;
const GIB = 1_024 * MIB;

/** What a container is used for, when it is to run under another specification. */
export interface ContainerUse {
  readonly spec: ContainerSpec;
  readonly before: ContainerSpec;
  /** The index of the primary. */
  readonly home: number;
  readonly memoryBytes: number;
  readonly fileBytes: number;
  /** What the files may occupy under `spec`, if that is not the disk of this slice. */
  readonly usableBytes?: number;
  nameOf(index: number): string;
  processesOn(index: number): number;
  /** The primary is moving there. */
  isGoingTo(index: number): boolean;
}

/** @throws DrvsError StateConflict when the spec allows less than is in use, or leaves out a node that is in use. */
export function checkUse(use: ContainerUse): void {
  const { spec, before, home: primary, nameOf } = use;
  const { limits, peers } = spec;
  const allowed = guestMemoryBytes(spec);
  if (limits.memoryMiB < before.limits.memoryMiB && use.memoryBytes > allowed) {
    const used = Math.ceil(use.memoryBytes / MIB);
    throw inUse(
      'memoryMiB',
      used,
      allowed / MIB,
      msg`the programs on ${nameOf(spec.index)} use ${used} MiB; of ${limits.memoryMiB} MiB, ${allowed / MIB} MiB would be for programs`,
      'Stop some of its processes or move them to another node, then shrink it.',
    );
  }
  if (limits.diskGiB < before.limits.diskGiB)
    requireDiskFor(use.fileBytes, use.usableBytes ?? limits.diskGiB * GIB);
  const stay = new Set(peers.map(({ index }) => index));
  if (!stay.has(spec.index) || !stay.has(primary)) {
    const isOwn = !stay.has(spec.index);
    throw new DrvsError(
      'StateConflict',
      msg`the spec omits ${nameOf(isOwn ? spec.index : primary)}, which is ${isOwn ? msg`this container` : msg`the primary`}`,
      { hint: 'Move the primary to another node of the DRVM first.' },
    );
  }
  for (const { index, nodeName } of before.peers) {
    if (stay.has(index)) continue;
    if (use.isGoingTo(index))
      throw new DrvsError(
        'OperationUnderWay',
        msg`the primary is moving to ${nodeName}, which the spec omits`,
      );
    const count = use.processesOn(index);
    if (count === 0) continue;
    throw inUse(
      'processes',
      count,
      0,
      msg`${count} processes of the DRVM are on ${nodeName}, which the spec omits`,
      msg`Move them to another node (\`drvs migrate\`) or stop them first.`,
    );
  }
}

/** @throws DrvsError StateConflict */
export function requireDiskFor(fileBytes: number, usableBytes: number): void {
  if (fileBytes <= usableBytes) return;
  const [used, wanted] = [fileBytes / GIB, Number((usableBytes / GIB).toFixed(3))];
  throw inUse(
    'diskGiB',
    used,
    wanted,
    msg`the DRVM’s files take ${used.toFixed(3)} GiB, more than the requested ${wanted} GiB`,
    msg`Remove some files, then shrink it.`,
  );
}

function inUse(of: string, used: number, wanted: number, message: Localizable, hint: Localizable): DrvsError {
  return new DrvsError('StateConflict', message, { hint, details: { class: of, used, wanted } });
}
