/** How a `linux` DRVM treats its people. The settings are kept in its request. */

import {
  AccountMode,
  capabilitiesOf,
  DrvsError,
  LinuxSpec,
  msg,
  type Project,
  QueuePolicy,
} from '@drvs/contracts';
import { requireLinuxRelease } from '../../cluster/nodes/mixed-releases.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Prisma } from '../../gen/client.js';
import { type Actor } from '../../platform/access/actor.js';
import { mayDo } from '../../platform/access/permissions.js';
import { Transaction } from '../../platform/database/database.js';
import { drvmRepository } from './drvm.repository.js';

export function peopleSettingsOf(
  request: Prisma.JsonValue,
): Pick<LinuxSpec, 'accounts' | 'queue' | 'projects' | 'personalDiskMiB'> {
  const { accounts, jobPolicy, projects, personalDiskMiB } = request as {
    accounts?: AccountMode;
    jobPolicy?: QueuePolicy;
    projects?: Project[];
    personalDiskMiB?: number;
  };
  return {
    ...(accounts && accounts !== 'shared' && { accounts }),
    ...(jobPolicy && { queue: jobPolicy }),
    ...(projects && { projects }),
    ...(personalDiskMiB && { personalDiskMiB }),
  };
}

/** Raises the generation, and renews the specs. Undefined removes a setting. */
export async function setPeopleSetting(
  tx: Transaction,
  id: string,
  name: 'accounts' | 'jobPolicy' | 'projects' | 'personalDiskMiB',
  value: unknown,
): Promise<void> {
  await drvmRepository.reviseRequest(tx, id, name, value);
  await sliceRepository.renewSpecsOfDrvm(tx, id);
}

/** An earlier release would run all tasks as one user. @throws DrvsError */
export async function requireAccounts(
  tx: Pick<Transaction, 'node'>,
  actor: Actor,
  { dvos, accounts }: { dvos: string; accounts?: AccountMode },
): Promise<void> {
  if (accounts === undefined || accounts === 'shared') return;
  if (accounts === 'site') requireSiteAuthority(actor);
  if (!capabilitiesOf(dvos).slurmJobs)
    throw new DrvsError('InvalidInput', msg`a ${dvos} DRVM cannot have personal accounts`, {
      field: 'accounts',
      hint: 'Only linux DRVMs can.',
    });
  await requireLinuxRelease(tx, '0.4.0', (old) => msg`${old} runs a release without personal accounts`);
}

/** Whoever chooses the software of such a DRVM can act as its people, on their own files. @throws DrvsError NotAllowed */
export function requireSiteAuthority(actor: Actor): void {
  if (mayDo(actor, 'setting:write')) return;
  throw new DrvsError(
    'NotAllowed',
    "only a supra-administrator can create a DRVM with the site's accounts, or change its software",
    {
      hint: 'Ask a supra-administrator.',
    },
  );
}
