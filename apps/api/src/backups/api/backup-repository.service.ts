import { type BackupRepositoryView, DrvsError, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { BACKUP_KINDS } from '../../drvms/lifecycle/backup-work.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import type { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { DEFAULT_SCHEDULE, scheduledSubjects } from '../repository/active-schedule.js';
import { BackupCatalog } from '../repository/backup-catalog.js';

/** Ends what a request asks of restic. */
export const requestTimeout = (): AbortSignal => AbortSignal.timeout(300_000);

/** Where the backups of the cluster go. */
@Injectable()
export class BackupRepositoryService {
  constructor(
    private readonly database: Database,
    private readonly catalog: BackupCatalog,
    private readonly settings: SettingsService,
    private readonly audit: AuditService,
  ) {}

  async show(actor: Actor): Promise<BackupRepositoryView> {
    requirePermission(actor, 'setting:read');
    const { location, passwordFile } = await this.catalog.repository(requestTimeout());
    const { schedule, nextRunAt, unreadableSnapshots } = await this.catalog.state();
    const scheduled = await scheduledSubjects(this.database.unrestricted);
    // The scheduler takes a moment to notice that a schedule has been chosen.
    const isOutdated = schedule === DEFAULT_SCHEDULE && scheduled !== 'control-plane';
    const backups = await this.database.unrestricted.backup.count();
    return {
      location,
      passwordFile,
      backups,
      unreadableSnapshots,
      nextRunAt: isOutdated ? null : (nextRunAt?.toISOString() ?? null),
      scheduled,
    };
  }

  /** Opens or makes the repository first: one that does not work is not saved. */
  async set(actor: Actor, given: RepositorySetting): Promise<BackupRepositoryView> {
    requirePermission(actor, 'setting:write');
    const busy = await this.database.unrestricted.operation.findFirst({
      where: { kind: { in: BACKUP_KINDS }, state: 'running' },
    });
    if (busy) {
      throw new DrvsError('OperationUnderWay', 'a backup is being written to the current repository', {
        hint: msg`Wait for it (\`drvs op wait ${busy.id}\`), or cancel it (\`drvs op cancel ${busy.id}\`).`,
      });
    }
    // A pasted space would begin another repository. One that an earlier release began that way stays reachable.
    const current = await this.settings.get('backup.repository');
    const setting =
      given.location === current?.location ? given : { ...given, location: given.location.trimEnd() };
    await this.audit.record(actor, 'setting.set.requested', 'setting/backup.repository', null, {});
    const signal = requestTimeout();
    await this.catalog.create(await this.catalog.repository(signal, setting), signal);
    await this.settings.set(actor, 'backup.repository', setting);
    await this.catalog.scan(await this.catalog.repository(requestTimeout()));
    return this.show(actor);
  }

  async scan(actor: Actor): Promise<BackupRepositoryView> {
    requirePermission(actor, 'setting:write');
    await this.catalog.scanAll(await this.catalog.repository(requestTimeout()));
    return this.show(actor);
  }
}
