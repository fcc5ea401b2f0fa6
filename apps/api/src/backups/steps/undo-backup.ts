/** The backup that a restore in place makes of the files that it replaces. Restoring it undoes the restore. */
import { DrvsError, type Localizable, msg, RESTORE_UNDO_DAYS } from '@drvs/contracts';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { newId } from '../../platform/database/new-id.js';
import type { BackupCatalog } from '../repository/backup-catalog.js';
import type { Restic } from '../repository/restic.js';
import type { About } from '../repository/stored-backup.js';
import type { BackupStep } from './backup-step.js';
import { type Warn } from './drvm-archive.js';

const DAY_MS = 86_400_000;

/** Writes a backup of the operation's DRVM, and adds it to the catalog. */
export type StoreDrvm = (restic: Restic, about: Omit<About, 'drvm'>, warn: Warn) => Promise<void>;

export interface UndoBackup {
  undo: { backup: string; keptUntil: string };
  warnings: Localizable[];
}

/**
 * The containers must be up without programs, so that nothing is written between this backup and the replacement.
 * @throws DrvsError unless the files are stored and verified
 */
export async function keepPresentFiles(
  step: BackupStep,
  catalog: BackupCatalog,
  store: StoreDrvm,
): Promise<UndoBackup> {
  const { operationId } = step.context;
  // The DRVM may have run since an earlier attempt, or that attempt may have replaced its files. So both backups stay.
  const isRepeated = (await catalog.manifests({ id: operationId })).length > 0;
  const id = isRepeated ? newId() : operationId;
  const keptUntil = new Date(Date.now() + RESTORE_UNDO_DAYS * DAY_MS).toISOString();
  try {
    const restic = await catalog.openForWriting(step.signal);
    const { clusterId } = await catalog.state();
    await store(
      restic,
      { id, clusterId, isScheduled: false, keptUntil, replacedBy: step.backupId },
      step.context.log,
    );
    await catalog.verifyScheduled(restic, id, step.progress(0.45, 0.5));
  } catch (cause) {
    step.signal.throwIfAborted();
    const { code, texts } = DrvsError.from(cause);
    if (TRANSIENT_ERRORS.has(code)) throw cause;
    const { name } = await step.drvm();
    throw new DrvsError(
      // The step tries damaged storage again, which a replica may have repaired.
      code === 'StorageDamaged' ? code : 'BackupFailed',
      msg`${name} was not restored, because its present files could not be backed up: ${texts.message}`,
      {
        hint: 'Remove that cause and restore again, or restore the backup as a new DRVM (--as NAME).',
        cause,
      },
    );
  }
  const earlier = msg`the files from before an earlier attempt of this restore are in the backup ${operationId}`;
  return { undo: { backup: id, keptUntil }, warnings: isRepeated ? [earlier] : [] };
}
