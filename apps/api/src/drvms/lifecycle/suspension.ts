/** The rules of suspending a DRVM. Resuming is a start: the containers find the image by themselves. */

import { DrvsError, msg, type ResumeRefusal, requireFeature, reviveMessage } from '@drvs/contracts';
import { transferTimeMs } from '../../operations/transfer-time.js';
import { suspendedError } from '../../platform/resources/suspended-error.js';
import type { DrvmRow } from '../model/drvm-view.js';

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
    throw new DrvsError('StateConflict', msg`${name} is suspended already`, {
      hint: msg`Resume it with \`drvs drvm resume ${name}\`.`,
    });
  }
  throw new DrvsError('StateConflict', msg`${name} is not running, so it has no programs to suspend`, {
    hint: msg`See \`drvs drvm show ${name}\`.`,
  });
}

export function requireSuspended({ name, state, suspendedAt }: DrvmRow): void {
  if (state === 'stopped' && suspendedAt !== null) return;
  throw new DrvsError('StateConflict', msg`${name} is not suspended`, {
    hint:
      state === 'stopped'
        ? msg`Start it with \`drvs drvm start ${name}\`.`
        : msg`See \`drvs drvm show ${name}\`.`,
  });
}

export function refuseSuspended({ name, state, suspendedAt }: DrvmRow): void {
  if (state === 'stopped' && suspendedAt !== null) throw suspendedError(name);
}

/** The primary tries again by itself, so only a refusal that waiting cannot end fails the start at once. */
export const isLasting = ({ code }: ResumeRefusal): boolean =>
  code === 'InsufficientResources' || code === 'StateConflict';

export const programsLost = (drvm: string, reason: string): DrvsError =>
  new DrvsError('ProcessesLost', msg`${drvm} runs, but its programs could not be resumed: ${reason}`, {
    hint: `Its files are intact. \`drvs events\` names the programs that ended or restarted.`,
  });

export const resumeError = ({ code, message, hint, texts }: ResumeRefusal): DrvsError =>
  new DrvsError(code as DrvsError['code'], reviveMessage(message, texts?.message), {
    hint: hint && reviveMessage(hint, texts?.hint),
    details: { reason: 'resume' },
  });
