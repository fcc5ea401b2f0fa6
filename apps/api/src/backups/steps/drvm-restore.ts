/** The steps that put a backup into a DRVM: an existing one (`drvm.restore`), or one that is being created (`drvm.import`). */
import { DrvsError, type Localizable, reviveMessages, textsFields } from '@drvs/contracts';
import { resetParams } from '../../drvms/lifecycle/start-request.js';
import type { StepOutcome } from '../../operations/step-executor.js';
import type { BackupCatalog } from '../repository/backup-catalog.js';
import { readFiles } from '../repository/incremental/read-files.js';
import type { Manifest } from '../repository/stored-backup.js';
import type { BackupStep } from './backup-step.js';
import { importFiles } from './drvm-archive.js';
import type { ImageBackups } from './image-backups.js';
import { restoreQueue } from './queue-restore.js';
import { requireAllNodes, requireFit, requireRoom } from './restore-checks.js';
import type { RunBackups } from './run-backups.js';
import { probeStorage, type StorageProbe } from './storage-probe.js';
import { keepPresentFiles, type StoreDrvm, type UndoBackup } from './undo-backup.js';

/** The output of the step that loads the files. */
interface Loaded {
  isRestored: boolean;
  /** Why a DRVM that was left as it is does not run as it should. */
  trouble?: string;
  /** The name of its image, if that was missing from the pool and is back. */
  image?: string;
  /** The backup of the files that were replaced. */
  undo?: UndoBackup['undo'];
  /** What became of the backup's jobs. */
  warnings?: string[];
  warningTexts?: Localizable[];
}

export async function loadBackup(
  step: BackupStep,
  catalog: BackupCatalog,
  images: ImageBackups,
  runs: RunBackups,
  store: StoreDrvm,
): Promise<StepOutcome> {
  const restic = await catalog.open(step.signal);
  const manifest = await catalog.manifest(step.backupId);
  const isNew = step.context.kind === 'drvm.import';
  const verified = step.context.outputOf('backup-verify', null) as { dataBytes?: number } | null | undefined;
  let dataBytes = verified?.dataBytes ?? 0;
  // First, as no container starts without it.
  const image = await images.restore(step, restic);
  if (step.work.ifLost) {
    const { storage, trouble } = await findStorage(step);
    if (storage === 'present')
      return {
        output: { isRestored: false, trouble: trouble || undefined, image },
        skipped: 'it has its files',
      };
    if (step.work.ifNewest) await catalog.requireNewest(manifest, step.signal);
    dataBytes = await catalog.verify(restic, manifest.id, step.progress(0, 1 / 3), 'skip');
  }
  if (isNew) {
    await step.updateDrvm({ awaitsRestore: true, ...(step.work.withGrants && manifest.drvm?.grants) });
    await step.start({ storageOnly: true });
  } else if (!(await openStorage(step, manifest, dataBytes)))
    return { output: { isRestored: false, image }, skipped: 'it has its files' };
  // Also before the import discards the programs of a suspended DRVM.
  await requireRoom(step, manifest, dataBytes);
  // A new DRVM, and one whose storage was lost, has no files to keep.
  const kept = (await step.drvm()).awaitsRestore ? undefined : await keepPresentFiles(step, catalog, store);
  await step.inheritLimitedUses(manifest.drvm!.id);
  const onProgress = step.progress(isNew ? 0 : 0.5, 0.9);
  const primary = await step.primary();
  let warnings: Localizable[] = [];
  const ofFiles = await importFiles(primary, manifest, async (write, takesQueue) => {
    await readFiles(restic, manifest, write, onProgress);
    // After the files, which bring the accounts of the jobs' owners.
    warnings = await restoreQueue(primary, restic, manifest, { isNew, takesQueue });
  });
  // An existing DRVM keeps its own history.
  if (isNew) await runs.restore(primary, restic, manifest);
  await step.updateDrvm({ awaitsRestore: false, suspendedAt: null });
  return {
    output: {
      isRestored: true,
      image,
      undo: kept?.undo,
      ...textsFields('warning', [...(kept?.warnings ?? []), ...ofFiles, ...warnings]),
    },
  };
}

/** The restart installs the system's current programs over those of the backup. */
export async function finishRestore(step: BackupStep): Promise<StepOutcome> {
  const { warnings: ofLoad, warningTexts, ...loaded } = step.context.outputOf('backup-load', null) as Loaded;
  const { isRestored } = loaded;
  const { id, name, wantedState } = await step.drvm();
  if (isRestored || wantedState === 'stopped') {
    await step.stop();
    if (step.work.wantedBefore === 'running') await step.start();
  }
  const backup = step.backupId;
  const warnings = [
    ...reviveMessages(step.work.warnings, step.work.warningTexts),
    ...reviveMessages(ofLoad, warningTexts),
  ];
  return {
    result: {
      drvm: name,
      drvmId: id,
      backup,
      ...loaded,
      ...(warnings.length > 0 && textsFields('warning', warnings)),
    },
    event: isRestored
      ? { kind: 'backup.restored', text: `${name} is restored from ${backup}`, data: { backup } }
      : undefined,
  };
}

/** A start restarts all containers, so it is tried only when they do not know, and have no programs. */
async function findStorage(step: BackupStep): Promise<StorageProbe> {
  const drvm = await step.drvm();
  const lost = { storage: 'lost', trouble: '' } as const;
  if (drvm.awaitsRestore) return lost;
  const isStopped = drvm.wantedState === 'stopped';
  const probe = isStopped ? null : await probeStorage(step);
  if (probe && probe.storage !== 'unknown') return probe;
  requireAllNodes(drvm);
  if (await isLostAtStart(step, isStopped)) return lost;
  return { ...(await probeStorage(step)), storage: 'present' };
}

/**
 * Brings the containers up without programs, on empty storage if the old is lost. Nothing stops before the checks.
 * False: only lost storage was to be restored, and it is back.
 */
async function openStorage(step: BackupStep, manifest: Manifest, dataBytes: number): Promise<boolean> {
  const drvm = await step.drvm();
  requireAllNodes(drvm);
  requireFit(manifest, drvm);
  await step.reachAll();
  if (drvm.wantedState === 'running') await requireRoom(step, manifest, dataBytes);
  await step.stop();
  if (!(await isLostAtStart(step, true))) return !step.work.ifLost || drvm.awaitsRestore;
  step.context.log('its storage is lost: restoring onto new storage');
  await step.stop();
  await step.updateDrvm({ awaitsRestore: true });
  await step.start({ storageOnly: true, ...resetParams({ fresh: true }, await step.drvm()) });
  return true;
}

async function isLostAtStart(step: BackupStep, storageOnly: boolean): Promise<boolean> {
  try {
    await step.start({ storageOnly });
    return false;
  } catch (error) {
    if (DrvsError.from(error).code === 'StorageLost') return true;
    throw error;
  }
}
