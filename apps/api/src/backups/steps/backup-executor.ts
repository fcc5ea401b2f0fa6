import {
  capabilitiesOf,
  DrvsError,
  type Localizable,
  messageOf,
  msg,
  type OperationKind,
  textsFields,
} from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { CONTROL_PLANE } from '../../drvms/lifecycle/backup-work.js';
import { LifecycleExecutor } from '../../drvms/lifecycle/lifecycle-executor.js';
import { refuseUnfinishedRestore } from '../../drvms/lifecycle/start-request.js';
import { drvmRepository } from '../../drvms/repositories/drvm.repository.js';
import { OperationHandlers } from '../../operations/operation-handlers.js';
import type {
  OperationContext,
  Rollback,
  StepExecutor,
  StepOutcome,
} from '../../operations/step-executor.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database } from '../../platform/database/database.js';
import { unconfirmedRestore } from '../../platform/database/restore-detection.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { exportControlPlane } from '../control-plane/control-plane.js';
import { DEFAULT_RETENTION, scheduledSubjects } from '../repository/active-schedule.js';
import { BackupCatalog } from '../repository/backup-catalog.js';
import type { Restic } from '../repository/restic.js';
import { expiredBackups, lapsedBackups } from '../repository/retention.js';
import { type About, type ArchiveSource, writeBackup } from '../repository/stored-backup.js';
import { BackupStep } from './backup-step.js';
import { BACKUP_OPERATIONS, type BackupPlannedStep, backupSteps, DEADLINE_MS } from './backup-steps.js';
import { exportFiles, type Warn } from './drvm-archive.js';
import { definitionOf, relatedSettingsOf } from './drvm-definition.js';
import { finishRestore, loadBackup } from './drvm-restore.js';
import { EnvironmentBackups } from './environment-backups.js';
import { ImageBackups } from './image-backups.js';
import { backUpChanges, stoppedDuringBackup } from './incremental-backup.js';
import { RunBackups } from './run-backups.js';
import type { StoreDrvm } from './undo-backup.js';

/** Executes the steps of backups, verifications, restores and prunes. */
@Injectable()
export class BackupExecutor implements StepExecutor<BackupPlannedStep> {
  readonly kinds = BACKUP_OPERATIONS;

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly lifecycle: LifecycleExecutor,
    private readonly catalog: BackupCatalog,
    private readonly images: ImageBackups,
    private readonly environments: EnvironmentBackups,
    private readonly runs: RunBackups,
    private readonly settings: SettingsService,
    private readonly secrets: SecretBox,
    @Inject(CONFIG) private readonly config: Config,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(kind: OperationKind): BackupPlannedStep[] {
    return backupSteps(kind);
  }

  deadlineMs({ action }: BackupPlannedStep): number {
    return DEADLINE_MS[action];
  }

  perform(
    { action }: BackupPlannedStep,
    context: OperationContext,
    { signal }: NodeJobOptions,
  ): Promise<StepOutcome> {
    const step = new BackupStep(context, signal, this.lifecycle, this.database, this.links);
    const steps = {
      'backup-store': () => this.#store(step),
      'backup-verify': () => this.#verify(step),
      'backup-load': () =>
        loadBackup(step, this.catalog, this.images, this.runs, (...args) => this.#storeDrvm(step, ...args)),
      'backup-finish': () => finishRestore(step),
      'backup-prune': () => this.#prune(step),
    };
    return step.retrying(steps[action]);
  }

  /** Puts the DRVM back into the state that it was in. Null when there is nothing to undo, or its files are replaced already. */
  async undo(context: OperationContext, signal: AbortSignal): Promise<Rollback | null> {
    if (context.kind === 'drvm.import') return this.#undoImport(context, signal);
    if (context.kind.startsWith('backup.') || context.outputOf('backup-load', null)) return null;
    const step = new BackupStep(context, signal, this.lifecycle, this.database, this.links);
    const { wantedState, awaitsRestore } = await step.drvm();
    const shouldRun = step.work.wantedBefore === 'running' && !awaitsRestore;
    try {
      if (wantedState === 'stopped') {
        await step.stop();
        if (shouldRun) await step.start();
      }
    } catch (error) {
      signal.throwIfAborted();
      context.log(msg`${messageOf(error)}; the nodes are reconciled at their next report`);
    }
    return async (tx) => {
      await drvmRepository.setWantedState(tx, context.drvmId, shouldRun ? 'running' : 'stopped');
    };
  }

  async #undoImport(context: OperationContext, signal: AbortSignal): Promise<Rollback | null> {
    const step = new BackupStep(context, signal, this.lifecycle, this.database, this.links);
    const { newImage } = step.work;
    const lacksImage = newImage !== undefined && !(await this.images.isStored(step).catch(() => false));
    const rollback = await this.lifecycle.undo(context, signal);
    if (!lacksImage) return rollback;
    return async (tx) => {
      await rollback?.(tx);
      await this.images.forget(tx, newImage);
    };
  }

  async #store(step: BackupStep): Promise<StepOutcome> {
    const { backupId: id, work, signal } = step;
    const restic = await this.catalog.openForWriting(signal);
    const { clusterId } = await this.catalog.state();
    const about = { id, clusterId, isScheduled: work.isScheduled === true, keptUntil: work.keptUntil };
    const isStored = (await this.database.unrestricted.backup.count({ where: { id } })) > 0;
    if (work.isControlPlane) {
      if (!isStored)
        await exportControlPlane(
          this.config,
          this.secrets,
          signal,
          this.#writer(step, restic, { ...about, drvm: null }),
        );
      return {};
    }
    const isStopped = step.context.kind === 'drvm.backup';
    const warnings: Localizable[] = [];
    const harmlessWarnings: string[] = [];
    const warn: Warn = (text, isHarmless) => {
      warnings.push(text);
      if (isHarmless) harmlessWarnings.push(String(text));
      step.context.log(text);
    };
    if (!isStored) await this.#storeDrvm(step, restic, about, warn);
    if (isStopped) await step.stop();
    return warnings.length > 0 ? { output: { ...textsFields('warning', warnings), harmlessWarnings } } : {};
  }

  async #storeDrvm(step: BackupStep, ...[restic, about, warn]: Parameters<StoreDrvm>): Promise<void> {
    const drvm = await step.settledDrvm();
    refuseUnfinishedRestore(drvm);
    const image = await this.images.store(step, restic, warn);
    const { kind } = step.context;
    if (kind === 'drvm.backup') await step.start({ storageOnly: true });
    if (kind === 'backup.create' && drvm.wantedState === 'stopped') throw stoppedDuringBackup(drvm.name);
    const definition = {
      ...definitionOf(drvm),
      ...(await relatedSettingsOf(this.database.unrestricted, drvm)),
      image,
      environment: await this.environments.describe(drvm.tenantId, drvm.environment),
    };
    const whole: About = { ...about, drvm: definition };
    if (step.work.finalFor !== undefined)
      whole.runs = await this.runs.store(await step.primary(), drvm.dvos, restic, whole);
    if (capabilitiesOf(drvm.dvos).slurmJobs)
      await this.catalog.add([await backUpChanges(step, this.catalog, restic, whole, warn)]);
    else await exportFiles(await step.primary(), this.#writer(step, restic, whole), warn);
  }

  #writer(step: BackupStep, restic: Restic, about: About): (source: ArchiveSource) => Promise<void> {
    return async (source) =>
      this.catalog.add([await writeBackup(restic, about, source, step.storeProgress())]);
  }

  async #verify(step: BackupStep): Promise<StepOutcome> {
    const { backupId: backup, work, context } = step;
    const isNew = work.backup === undefined;
    if (work.ifLost) return { skipped: 'it is verified only if the storage is lost' };
    const isWanted = !isNew || work.verify;
    let dataBytes: number | undefined;
    if (isWanted) {
      const onProgress = step.progress(isNew ? 0.5 : 0, context.kind === 'drvm.restore' ? 1 / 3 : 1);
      const image = context.kind === 'drvm.restore' ? 'skip' : isNew ? 'recent' : 'read';
      const restic = await this.catalog.open(step.signal);
      if (work.isScheduled) await this.catalog.verifyScheduled(restic, backup, onProgress);
      else dataBytes = await this.catalog.verify(restic, backup, onProgress, image);
    }
    const { files, bytes, drvm } = await this.catalog.manifest(backup);
    const subject = drvm?.name ?? CONTROL_PLANE;
    const stored = context.outputOf('backup-store', null) as
      | { warnings?: string[]; warningTexts?: Localizable[]; harmlessWarnings?: string[] }
      | null
      | undefined;
    return {
      output: { dataBytes },
      result: {
        backup,
        files,
        bytes,
        ...(stored?.warnings && stored),
      },
      skipped: isWanted ? undefined : 'not requested',
      event: isNew
        ? { kind: 'backup.created', text: `${subject} is backed up as ${backup}`, data: { backup, subject } }
        : undefined,
    };
  }

  async #prune({ work, signal }: BackupStep): Promise<StepOutcome> {
    if (work.backup === undefined && (await unconfirmedRestore(this.database.unrestricted)))
      return { result: { removed: [] }, skipped: 'retention is on hold until `drvs recovery confirm`' };
    const policy = await this.settings.get('backup.schedule');
    const isDefault = (await scheduledSubjects(this.database.unrestricted)) === 'control-plane';
    const inUse = await this.database.unrestricted.$queryRaw<{ id: string }[]>`
      SELECT params ->> 'backup' AS id FROM operation
      WHERE state IN ('queued', 'running') AND kind IN ('drvm.restore', 'drvm.import', 'backup.verify')`;
    const isFree = (id: string): boolean => !inUse.some((each) => each.id === id);
    if (work.backup !== undefined && !isFree(work.backup))
      throw new DrvsError('OperationUnderWay', msg`the backup ${work.backup} is being read`, {
        hint: 'See `drvs op list`.',
      });
    const removed = await this.catalog.remove(await this.catalog.repository(signal), (backups) => {
      if (work.backup !== undefined) return [work.backup];
      return [
        ...(policy ? expiredBackups(backups, policy) : []),
        ...expiredBackups(
          backups.filter(({ kind }) => isDefault && kind === 'control-plane'),
          DEFAULT_RETENTION,
        ),
        ...lapsedBackups(backups, new Date()),
      ].filter(isFree);
    });
    return { result: { removed } };
  }
}
