/** The rules of suspending a DRVM. Resuming is a start: the containers find the image by themselves. */
import { capabilitiesOf, DrvsError, type ResumeRefusal, requireFeature } from '@drvs/contracts';
import { nodeState } from '../../cluster/nodes/node-view.js';
import { transferTimeMs } from '../../operations/transfer-time.js';
import type { DrvmRow } from '../state/drvm-view.js';
import { primarySliceOf } from '../state/primary-slice.js';

/** For the first GiB of memory; the step's deadline leaves time to report that it was exceeded. */
const SAVE_WITHIN_MS = 120_000;

export const saveWithinMs = (memoryBytes = 0): number => SAVE_WITHIN_MS + transferTimeMs(memoryBytes);

/** What an image may have to hold at most. */
export const memoryBytesOf = ({ slices }: DrvmRow): number =>
  slices.reduce((sum, { memoryMiB }) => sum + memoryMiB * 1_048_576, 0);

export function requireSuspendable({ name, dvos, state, suspendedAt }: DrvmRow): void {
  requireFeature(dvos, 'suspension');
  if (state === 'running' || state === 'degraded') return;
  if (state === 'stopped' && suspendedAt !== null) {
    throw new DrvsError('StateConflict', `${name} is suspended already`, {
      hint: `Resume it with \`drvs drvm resume ${name}\`.`,
    });
  }
  throw new DrvsError('StateConflict', `${name} is not running, so it has no programs to suspend`, {
    hint: `See \`drvs drvm show ${name}\`.`,
  });
}

export function requireSuspended({ name, state, suspendedAt }: DrvmRow): void {
  if (state === 'stopped' && suspendedAt !== null) return;
  throw new DrvsError('StateConflict', `${name} is not suspended`, {
    hint:
      state === 'stopped' ? `Start it with \`drvs drvm start ${name}\`.` : `See \`drvs drvm show ${name}\`.`,
  });
}

/** Replicas could start without the primary's node, but only that has the image, which the start would make obsolete. */
export function requireImageNode(drvm: DrvmRow, nowMs: number): void {
  const { name, dvos } = drvm;
  if (capabilitiesOf(dvos).pooledFiles) return;
  const { node } = primarySliceOf(drvm);
  if (!['down', 'off'].includes(nodeState(node, 0, nowMs))) return;
  throw new DrvsError('StateConflict', `the programs of ${name} are saved on ${node.name}, which is not up`, {
    hint: `Resume it when that node is back. To give its programs up instead: \`drvs drvm stop ${name}\`, and start it.`,
  });
}

export function refuseSuspended({ name, state, suspendedAt }: DrvmRow): void {
  if (state !== 'stopped' || suspendedAt === null) return;
  throw new DrvsError('StateConflict', `${name} is suspended`, {
    hint: `Resume it with \`drvs drvm resume ${name}\`.`,
  });
}

/** The primary tries again by itself, so only a refusal that waiting cannot end fails the start at once. */
export const isLasting = ({ code }: ResumeRefusal): boolean =>
  code === 'InsufficientResources' || code === 'StateConflict';

export const resumeError = ({ code, message, hint }: ResumeRefusal): DrvsError =>
  new DrvsError(code as DrvsError['code'], message, { hint, details: { reason: 'resume' } });
