import { type SiteView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Actor } from '../access/actor.js';
import { Database } from '../database/database.js';
import { SettingsService } from './settings.service.js';

const NEXT_MAINTENANCE = {
  name: 'site-maintenance',
  text: `SELECT min(maintenance_at) AS at FROM node WHERE maintenance_at BETWEEN now() AND now() + interval '7 days'`,
};
/** Row-level security leaves a member only their own posts, quota and DRVMs. */
const CONCERNS = {
  name: 'site-concerns',
  text: `SELECT EXISTS (SELECT FROM course_staff) OR EXISTS (SELECT FROM course_quota) AS teaches,
    EXISTS (SELECT FROM drvm WHERE dvos = 'linux' AND NOT (is_private AND (SELECT app_is_restricted()))) AS "usesJobs"`,
};
/** A node withdraws the kind while its pool is away, so a DRVM of that kind counts too, as does a node that is still starting. */
const HAS_LINUX = {
  name: 'site-has-linux',
  text: `SELECT FROM node WHERE 'dvos:linux' = ANY(found_traits || traits) OR inventory -> 'notes' @> '[{"kind": "linux", "code": "pending"}]'
    UNION ALL SELECT FROM drvm WHERE dvos = 'linux' LIMIT 1`,
};

export type DefaultDvos = Pick<SiteView, 'defaultDvos' | 'lacksLinux'>;

@Injectable()
export class SiteService {
  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
  ) {}

  async show(actor: Actor): Promise<SiteView> {
    const [maintenance] = await this.database.readSystem<{ at: Date | null }>(NEXT_MAINTENANCE, []);
    const [concerns] = await this.database.read<Pick<SiteView, 'teaches' | 'usesJobs'>>(actor, CONCERNS, []);
    return {
      announcement: await this.settings.get('site.announcement'),
      supportUrl: await this.settings.get('site.supportUrl'),
      maintenanceAt: maintenance!.at?.toISOString() ?? null,
      sendsMail: (await this.settings.get('mail.smtp')) !== null,
      ...(await this.defaultDvos()),
      ...concerns!,
    };
  }

  async defaultDvos(): Promise<DefaultDvos> {
    const wanted = await this.settings.get('site.defaultDvos');
    const lacksLinux = wanted === 'linux' && (await this.database.readSystem(HAS_LINUX, [])).length === 0;
    return { defaultDvos: lacksLinux ? 'mol' : wanted, lacksLinux };
  }
}
