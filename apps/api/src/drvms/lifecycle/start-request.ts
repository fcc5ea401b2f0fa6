import {
  capabilitiesOf,
  DrvsError,
  msg,
  type StorageReset,
  StorageVersion,
  UNVERSIONED,
} from '@drvs/contracts';
import { z } from 'zod';

export const StartDrvm = z
  .object({
    fresh: z.boolean().optional().meta({
      description: 'If no node has a current copy of its files, start with none. What remains is kept aside.',
    }),
    acceptStale: z.boolean().optional().meta({
      description: 'If no node has a current copy of its files, start from the newest outdated one.',
    }),
    discardPrograms: z.boolean().optional().meta({
      description:
        'Of a suspended DRVM: give up its saved programs, and start without the node that has them. Those that were started with `restart` start over.',
    }),
  })
  .meta({ example: { fresh: false } });
export type StartDrvm = z.infer<typeof StartDrvm>;

/** What a start operation has in its `params` for this request. @throws DrvsError InvalidInput */
export function resetParams(
  { fresh, acceptStale }: StartDrvm,
  drvm: { storageVersion: unknown; dvos?: string },
): { reset?: StorageReset } {
  if (fresh && acceptStale) {
    throw new DrvsError('InvalidInput', 'a DRVM starts either empty or from an outdated copy', {
      field: 'fresh',
      hint: 'Choose one of `fresh` and `acceptStale`.',
    });
  }
  if (acceptStale && capabilitiesOf(drvm.dvos).pooledFiles) {
    throw new DrvsError(
      'InvalidInput',
      msg`a ${drvm.dvos} DRVM has no outdated copy: its files are only in the storage pool`,
      {
        field: 'acceptStale',
        hint: 'Bring its folder back, restore a backup, or start it empty with `--fresh`.',
      },
    );
  }
  if (!fresh && !acceptStale) return {};
  const [lineage] = StorageVersion.parse(drvm.storageVersion ?? UNVERSIONED);
  // By the clock, so that it also exceeds lineages that a database restored from an older dump has forgotten.
  return { reset: { lineage: Math.max(lineage + 1, Date.now()), from: fresh ? 'empty' : 'stale' } };
}

/** @throws DrvsError InvalidInput for a kind whose image needs no particular node */
export function requireDiscardable({ name, dvos }: { name: string; dvos: string }): void {
  if (!capabilitiesOf(dvos).pooledFiles) return;
  throw new DrvsError(
    'InvalidInput',
    msg`the programs of a ${dvos} DRVM are saved in the storage pool, and resume on any node`,
    {
      field: 'discardPrograms',
      hint: msg`To end them: \`drvs drvm stop ${name}\`.`,
    },
  );
}

/** The empty storage that was made for a restore must not pass for the DRVM's files. */
export function refuseUnfinishedRestore({
  name,
  awaitsRestore,
}: {
  name: string;
  awaitsRestore: boolean;
}): void {
  if (!awaitsRestore) return;
  throw new DrvsError('StorageLost', msg`the storage of ${name} was lost, and its restore did not finish`, {
    hint: msg`Restore it again (\`drvs backup restore ${name}\`), or start it empty (\`drvs drvm start ${name} --fresh\`).`,
  });
}
