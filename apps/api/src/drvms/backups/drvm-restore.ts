/** The steps that put a backup into a DRVM: an existing one (`drvm.restore`), or one that is being created (`drvm.import`). */
import { DrvsError } from '@drvs/contracts';
import type { StepOutcome } from '../../operations/step-executor.js';
import { resetParams } from '../lifecycle/start-request.js';
import type { BackupCatalog } from './backup-catalog.js';
import type { BackupStep } from './backup-step.js';
import { importFiles } from './drvm-archive.js';
import { readBackup } from './stored-backup.js';

export async function loadBackup(step: BackupStep, catalog: BackupCatalog): Promise<StepOutcome> {
  const restic = await catalog.open(step.signal);
  const manifest = await catalog.manifest(step.backupId);
  const isNew = step.context.kind === 'drvm.import';
  if (isNew) {
    await step.updateDrvm({ awaitsRestore: true, ...(step.work.withGrants && manifest.drvm?.grants) });
    await step.start({ storageOnly: true });
  } else if (!(await openStorage(step)))
    return { output: { isRestored: false }, skipped: 'its storage is intact' };
  const onProgress = isNew ? step.progress(0, 0.9) : step.progress(1 / 3, 0.9);
  await importFiles(await step.primary(), manifest, (write) =>
    readBackup(restic, manifest, write, onProgress),
  );
  await step.updateDrvm({ awaitsRestore: false, suspendedAt: null });
  return { output: { isRestored: true } };
}

/** The restart installs the system's current programs over those of the backup. */
export async function finishRestore(step: BackupStep): Promise<StepOutcome> {
  const { isRestored } = step.context.outputOf('backup-load', null) as { isRestored: boolean };
  const { id, name, wantedState } = await step.drvm();
  if (isRestored || wantedState === 'stopped') {
    await step.stop();
    if (step.work.wantedBefore === 'running') await step.start();
  }
  const backup = step.backupId;
  return {
    result: { drvm: name, drvmId: id, backup, isRestored },
    event: isRestored
      ? { kind: 'backup.restored', text: `${name} is restored from ${backup}`, data: { backup } }
      : undefined,
  };
}

/** Brings the containers up without programs, on empty storage if the old is lost. False: there is nothing to restore. */
async function openStorage(step: BackupStep): Promise<boolean> {
  const { wantedState, awaitsRestore } = await step.drvm();
  const isProbe = step.work.ifLost === true && !awaitsRestore;
  if (!isProbe) await step.stop();
  try {
    await step.start({ storageOnly: !isProbe || wantedState === 'stopped' });
    return !isProbe;
  } catch (error) {
    if (DrvsError.from(error).code !== 'StorageLost') throw error;
  }
  step.context.log('its storage is lost: restoring onto new storage');
  await step.stop();
  await step.updateDrvm({ awaitsRestore: true });
  await step.start({ storageOnly: true, ...resetParams({ fresh: true }, await step.drvm()) });
  return true;
}
