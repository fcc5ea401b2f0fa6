import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { EnvironmentsService } from '../../environments/environments.service.js';
import type { Named } from '../../identity/users/department-users.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import type { StoredEnvironment } from '../repository/stored-backup.js';

/** A backup holds the exact packages of its DRVM's software environment, and not their files. */
@Injectable()
export class EnvironmentBackups {
  constructor(
    private readonly database: Database,
    private readonly environments: EnvironmentsService,
  ) {}

  async describe(tenantId: string, name: string | null): Promise<StoredEnvironment | undefined> {
    if (name === null) return undefined;
    const version = await this.database.unrestricted.environmentVersion.findFirst({
      where: { environment: { tenantId, name } },
      orderBy: { number: 'desc' },
    });
    return version ? { name, requested: version.requested, packages: version.packages } : undefined;
  }

  /** Starts to rebuild an environment that the department lacks. One of that name is never changed. @returns warnings */
  async restore(
    actor: Actor,
    tenant: Named,
    { name, requested, packages }: StoredEnvironment,
  ): Promise<Localizable[]> {
    const present = await this.describe(tenant.id, name);
    if (present?.packages.join() === packages.join()) return [];
    if (present) return [msg`the environment ${name} has other packages now than when the backup was made`];
    try {
      await this.environments.rebuild(actor, tenant, { name, requested, packages });
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      // The files matter more, and another restore may have started the same build.
      return [msg`no task can start until the environment ${name} is built: ${error.texts.message}`];
    }
    return [msg`the environment ${name} is being rebuilt; no task can start until then`];
  }
}
