import { type Localizable, msg } from '@drvs/contracts';
import { readQueue } from '../repository/incremental/backup-index.js';
import type { Restic } from '../repository/restic.js';
import type { Manifest } from '../repository/stored-backup.js';
import { CALL_TIMEOUT_MS, type Primary } from './drvm-archive.js';

/** Puts the jobs of a backup into the queue of its own DRVM or of a new one, all held. @returns warnings */
export async function restoreQueue(
  { agent, drvmId, signal }: Primary,
  restic: Restic,
  manifest: Manifest,
  { isNew, takesQueue }: { isNew: boolean; takesQueue: boolean },
): Promise<Localizable[]> {
  if (manifest.incremental === undefined) return [];
  const { jobs } = manifest.incremental;
  const notRestored = (count: number, cause: Localizable): Localizable[] =>
    count > 0 ? [msg`jobs of the backup that were not restored: ${count} (${cause})`] : [];
  if (!isNew && manifest.drvm?.id !== drvmId)
    return notRestored(jobs, 'another DRVM keeps its own queue; restore with --as NAME to get them');
  if (!takesQueue) return notRestored(jobs, msg`upgrade ${agent.nodeName}, and restore again`);
  let held = 0;
  for await (const page of readQueue(restic, manifest)) {
    const options = { signal, timeoutMs: CALL_TIMEOUT_MS, body: Buffer.from(page) };
    held += (await agent.callContainer(drvmId, 'job.import', {}, options)).result.held;
  }
  return [
    ...(held > 0
      ? [
          msg`jobs of the backup that are held: ${held} (they may have run since; \`scontrol release\` runs them)`,
        ]
      : []),
    ...notRestored(
      jobs - held,
      'started with --no-requeue, cancelled by a manager, of a retired account, or with an id that is in use',
    ),
  ];
}
