/** The parts of a resize that concern guests. */

import { DrvsError, type Localizable, msg, reviveMessages } from '@drvs/contracts';
import type { ResizePlan } from '@drvs/policy';
import type { ContainerParams } from '../../cluster/agents/agent-link.js';
import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { vmSpecOf } from '../model/vm-spec.js';
import type { SpecifiedDrvm } from '../specs/container-spec.js';

export const GROW_TIMEOUT_MS = 90_000;

/** Saved guests and lenders fill the slices that they had, and cannot be divided. @throws DrvsError StateConflict */
export function requireRoomToResume(drvm: DrvmRow, { slices }: ResizePlan): void {
  if (drvm.suspendedAt === null || vmSpecOf(drvm) === undefined) return;
  const sizes = (side: 'before' | 'after'): number[] =>
    slices.flatMap((slice) => slice[side]?.guaranteed.memoryMiB ?? []).sort((a, b) => b - a);
  const rooms = sizes('after');
  for (const neededMiB of sizes('before')) {
    const at = rooms.findIndex((freeMiB) => freeMiB >= neededMiB);
    if (at < 0) {
      throw new DrvsError(
        'StateConflict',
        msg`${drvm.name} is suspended, and could not resume without a slice of ${neededMiB} MiB`,
        {
          field: 'memoryMiB',
          hint: 'Resume it and stop it, then shrink it.',
        },
      );
    }
    rooms[at]! -= neededMiB;
  }
}

/** Tells running guests of new resources. Other guests get them at their next boot. @returns warnings */
async function growRunning<M extends 'guest.growDisks' | 'guest.grow'>(
  links: AgentLinks,
  drvm: SpecifiedDrvm,
  method: M,
  params: ContainerParams<M>,
  warnings: { ifSuspended: string; ifFailed: (cause: Localizable) => Localizable },
): Promise<Localizable[]> {
  if (vmSpecOf(drvm) === undefined) return [];
  if (drvm.suspendedAt !== null) return [warnings.ifSuspended];
  if (drvm.wantedState !== 'running') return [];
  const { node } = primarySliceOf(drvm);
  return links.callContainer(node, drvm.id, method, params, { timeoutMs: GROW_TIMEOUT_MS }).then(
    ({ result }) => reviveMessages(result.warnings, result.warningTexts),
    (error: unknown) => [warnings.ifFailed(DrvsError.from(error).texts.message)],
  );
}

/** A disk cannot shrink again, so this comes after all that can fail. @returns warnings */
export const growGuestDisks = (
  links: AgentLinks,
  drvm: SpecifiedDrvm,
  diskGiB: number,
): Promise<Localizable[]> =>
  growRunning(
    links,
    drvm,
    'guest.growDisks',
    { diskGiB },
    {
      ifSuspended: 'the disks grow when the guests are next restarted, not when they resume',
      ifFailed: (cause) => msg`the disks grow when the guests are next restarted: ${cause}`,
    },
  );

/** @param slices with the amounts that have grown in total. @returns warnings */
export const growGuests = (
  links: AgentLinks,
  drvm: SpecifiedDrvm,
  slices: ContainerParams<'guest.grow'>['slices'],
): Promise<Localizable[]> =>
  growRunning(
    links,
    drvm,
    'guest.grow',
    { slices },
    {
      ifSuspended: 'new CPUs and memory reach the guests when they are next restarted, not when they resume',
      ifFailed: (cause) => msg`new CPUs and memory reach the guests when they are next restarted: ${cause}`,
    },
  );
