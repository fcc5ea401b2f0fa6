import { DrvsError, type LtiPlatformView, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Actor } from '../platform/access/actor.js';
import { requirePermission } from '../platform/access/permissions.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { SecretBox } from '../platform/config/secret-box.js';
import { Database } from '../platform/database/database.js';
import { newId } from '../platform/database/new-id.js';
import { ZodPipe } from '../platform/http/zod.pipe.js';
import { ltiRepository } from './lti.repository.js';
import { PlatformName, type PlatformSettings } from './lti-requests.js';
import { newPlatformKey } from './platform-key.js';

/** Also of sites that host Canvas themselves, unless they have changed it. */
const CANVAS_ISSUER = 'https://canvas.instructure.com';
const MAX_PLATFORMS = 50;

/** The registered Moodle and Canvas sites. They sign people in, so they are settings of the whole cluster. */
@Injectable()
export class PlatformsService {
  constructor(
    private readonly database: Database,
    private readonly secrets: SecretBox,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor): Promise<LtiPlatformView[]> {
    requirePermission(actor, 'setting:read');
    const rows = await this.database.unrestricted.ltiPlatform.findMany({
      include: { _count: { select: { links: true } } },
      orderBy: { name: 'asc' },
    });
    return rows.map(({ name, kind, url, issuer, clientId, _count }) => ({
      name,
      kind: kind as LtiPlatformView['kind'],
      url,
      issuer,
      clientId,
      courses: _count.links,
    }));
  }

  async publicKeys(): Promise<unknown[]> {
    const rows = await this.database.unrestricted.ltiPlatform.findMany({ select: { publicKey: true } });
    return rows.map(({ publicKey }) => publicKey);
  }

  async register(actor: Actor, name: string, settings: PlatformSettings): Promise<LtiPlatformView> {
    requirePermission(actor, 'setting:write');
    new ZodPipe(PlatformName).transform({ name });
    const { kind, clientId } = settings;
    const url = settings.url.replace(/\/+$/, '');
    const issuer = settings.issuer ?? (kind === 'moodle' ? url : CANVAS_ISSUER);
    const id = newId();
    const key = await newPlatformKey(this.secrets, id);
    await this.database.system(async (tx) => {
      const all = await tx.ltiPlatform.findMany();
      const before = all.find((each) => each.name === name);
      const twin = all.find(
        (each) => each !== before && each.issuer === issuer && each.clientId === clientId,
      );
      if (twin)
        throw new DrvsError('AlreadyExists', msg`this client ID is already registered as ${twin.name}`, {
          field: 'clientId',
        });
      if (!before && all.length >= MAX_PLATFORMS)
        throw new DrvsError('StateConflict', msg`a cluster has at most ${MAX_PLATFORMS} platforms`);
      // Another site gives the same ids to other people.
      const isOtherSite = before && (before.issuer !== issuer || before.url !== url);
      if (isOtherSite && (await tx.ltiIdentity.count({ where: { platformId: before.id } })) > 0)
        throw new DrvsError(
          'StateConflict',
          msg`${name} has accounts from ${before.url}, so its address cannot change`,
          {
            field: 'url',
            hint: 'Register the other site under another name.',
          },
        );
      const columns = { kind, url, issuer, clientId };
      if (before) await ltiRepository.changePlatform(tx, before.id, columns);
      else await ltiRepository.createPlatform(tx, { id, name, ...columns, ...key });
      await this.audit.append(tx, actor, 'lti.register', `lti/${name}`, null, columns);
    });
    return (await this.list(actor)).find((each) => each.name === name)!;
  }

  /** Its people keep their accounts, but no longer sign in through it. */
  async remove(actor: Actor, name: string): Promise<void> {
    requirePermission(actor, 'setting:write');
    await this.database.system(async (tx) => {
      const platform = await tx.ltiPlatform.findUnique({ where: { name }, include: { links: true } });
      if (!platform) throw new DrvsError('NotFound', msg`there is no platform ${name}`);
      const courses = await tx.course.findMany({
        where: { id: { in: platform.links.map(({ courseId }) => courseId) } },
      });
      if (courses.length > 0)
        throw new DrvsError(
          'StateConflict',
          msg`courses still open from ${name}: ${courses.map((course) => course.name).join(', ')}`,
          { hint: 'Unlink them first.' },
        );
      await ltiRepository.removePlatform(tx, platform.id);
      await this.audit.append(tx, actor, 'lti.remove', `lti/${name}`, null, {});
    });
  }
}
