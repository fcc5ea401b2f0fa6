import { DrvsError, msg } from '@drvs/contracts';
import type { NodeSnapshot, PlacementPlan, PlacementRequest } from '@drvs/policy';
import { z } from 'zod';
import type { Named } from '../../identity/users/department-users.js';
import type { Actor } from '../../platform/access/actor.js';
import { seesWholeCluster } from '../../platform/access/permissions.js';
import { NewDrvm, type SettledDrvm, withoutNodes } from '../placement/drvm-request.js';
import { occupy, placeNew } from '../placement/on-demand.js';
import type { BackupWork } from './backup-work.js';

/** DRVMs created together at most: about half a second of the ledger. */
export const MAX_BATCH_SIZE = 500;

/** Several DRVMs of one tenant, all or none: for instance one for each student of a course. */
export const NewDrvms = z.strictObject({
  /** By name or id; without it the actor's own. */
  tenant: z.string().max(100).optional(),
  drvms: z
    .array(
      NewDrvm.omit({
        tenant: true,
        dryRun: true,
        affinity: true,
        antiAffinity: true,
        devices: true,
        lease: true,
        candidate: true,
      }),
    )
    .min(1)
    .max(MAX_BATCH_SIZE)
    .refine((all) => new Set(all.map(({ name }) => name)).size === all.length, 'two have the same name'),
});
export type NewDrvms = z.infer<typeof NewDrvms>;

export interface BatchMember {
  input: SettledDrvm;
  request: PlacementRequest;
  owner?: Named;
  /** It gets the files of a backup. */
  restore?: BackupWork;
}

export type PlacedMember = BatchMember & { plan: PlacementPlan };

/**
 * Plans one after another, each on what those before it have left.
 * @throws what `place` throws, with which of them it was
 */
export function placeAll(
  actor: Actor,
  members: readonly BatchMember[],
  snapshot: readonly NodeSnapshot[],
): PlacedMember[] {
  const nodes = snapshot.map((node) => ({ ...node }));
  return members.map((member, nth) => {
    let plan: PlacementPlan;
    try {
      plan = placeFor(actor, member, nodes);
    } catch (error) {
      const { code, details, texts } = DrvsError.from(error);
      throw new DrvsError(
        code,
        msg`${member.input.name} (${nth + 1} of ${members.length}): ${texts.message}`,
        {
          field: `drvms.${nth}`,
          hint: texts.hint,
          details,
          cause: error,
        },
      );
    }
    occupy(nodes, plan, member.input);
    return { ...member, plan };
  });
}

/** Places a new DRVM. A refusal names nodes only to those who see the whole cluster. */
export function placeFor(
  actor: Actor,
  { input, request }: BatchMember,
  snapshot: readonly NodeSnapshot[],
): PlacementPlan {
  try {
    return placeNew(input, request, snapshot);
  } catch (error) {
    if (error instanceof DrvsError && !seesWholeCluster(actor)) throw withoutNodes(error);
    throw error;
  }
}
