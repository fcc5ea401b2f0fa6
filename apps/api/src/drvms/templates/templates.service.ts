import { DrvsError, type ImportRowView, type ImportView, msg, type TemplateView } from '@drvs/contracts';
import { suggestName } from '@drvs/input';
import { Injectable } from '@nestjs/common';
import type { z } from 'zod';
import type { Prisma, Template } from '../../gen/client.js';
import { noSelfService, personalQuotaOf } from '../../identity/tenants/personal-quota.js';
import { findInTenants } from '../../identity/tenants/tenant-names.js';
import { findTenant, Name } from '../../identity/tenants/tenants.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { alreadyExists } from '../../platform/database/sql-state.js';
import { errorSummary, noticeFields } from '../../platform/http/error-summary.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { toDrvsError } from '../../platform/http/problem.filter.js';
import { type DefaultDvos, SiteService } from '../../platform/settings/site.service.js';
import { QueueService } from '../lifecycle/queue.service.js';
import { findNamedImage, requireImageFor } from '../model/drvm-image.js';
import { defaultWarnings, withDefaults } from '../placement/drvm-defaults.js';
import type { NewDrvm, SettledDrvm } from '../placement/drvm-request.js';
import { leaseColumns } from '../placement/lease-request.js';
import { checkedUserData } from '../placement/user-data.js';
import { type ImportRow, readImportFile } from './import-file.js';
import { type ForkedLedger, ImportPlanner } from './import-planner.js';
import {
  changedBody,
  type Import,
  type NewTemplate,
  requestFrom,
  TemplateBody,
  type TemplateChange,
} from './template-request.js';

/** What the DRVMs of a course have in common. A department uses its own, and those that are for all. */
@Injectable()
export class TemplatesService {
  constructor(
    private readonly database: Database,
    private readonly queue: QueueService,
    private readonly planner: ImportPlanner,
    private readonly audit: AuditService,
    private readonly site: SiteService,
  ) {}

  async list(actor: Actor): Promise<TemplateView[]> {
    requirePermission(actor, 'template:read');
    return this.database.as(actor, async (tx) => {
      const rows = await tx.template.findMany({ orderBy: [{ name: 'asc' }, { id: 'asc' }], take: 1_000 });
      const tenants = await tenantNames(tx, rows);
      return rows.map((row) => viewOf(row, tenants));
    });
  }

  /** @param tenant the department for which it is wanted */
  async show(actor: Actor, reference: string, tenant?: unknown): Promise<TemplateView> {
    requirePermission(actor, 'template:read');
    return this.database.as(actor, async (tx) => {
      const row = await findTemplate(tx, actor, reference, tenant);
      return viewOf(row, await tenantNames(tx, [row]));
    });
  }

  async create(
    actor: Actor,
    { name, tenant, description, body }: z.infer<typeof NewTemplate>,
  ): Promise<TemplateView> {
    requirePermission(actor, 'template:write');
    checkedUserData(TemplateBody.parse(body).userData);
    const reference = tenant ?? actor.tenantId;
    const site = await this.site.defaultDvos();
    return this.database.as(actor, async (tx) => {
      const tenantId = reference === null ? null : (await findTenant(tx, reference)).id;
      await requireSuitableImage(tx, tenantId, body, site);
      const row = await tx.template
        .create({ data: { name, tenantId, description, body: toJson(body), createdBy: actorLabel(actor) } })
        .catch(
          alreadyExists(
            msg`there is a template named ${name}`,
            msg`Choose another name, or delete that one first.`,
          ),
        );
      await this.audit.append(tx, actor, 'template.create', `template/${name}`, tenantId, { body });
      return viewOf(row, await tenantNames(tx, [row]));
    });
  }

  /** DRVMs that were made from it stay as they are. */
  async change(
    actor: Actor,
    reference: string,
    { description, body: change = {} }: TemplateChange,
    generation: number | null,
  ): Promise<TemplateView> {
    requirePermission(actor, 'template:write');
    const site = await this.site.defaultDvos();
    return this.database.as(actor, async (tx) => {
      const { id, name, tenantId } = await findTemplate(tx, actor, reference);
      // Written first, which locks the row: concurrent changes are merged one after the other.
      const [row] = await tx.template.updateManyAndReturn({
        where: { id },
        data: { description, generation: { increment: 1 } },
      });
      if (!row) {
        throw new DrvsError('NotAllowed', msg`the template ${name} is for all departments`, {
          hint: 'Only a supra-administrator changes it.',
        });
      }
      requireGeneration(`the template ${name}`, generation, row.generation - 1);
      const body = changedBody(row.body as Record<string, unknown>, change) as Prisma.InputJsonObject;
      await requireSuitableImage(tx, tenantId, body, site);
      const changed = await tx.template.update({ where: { id }, data: { body } });
      // User data may hold secrets, and the audit log cannot be changed.
      const audited = body.userData ? { ...body, userData: '(not recorded)' } : body;
      await this.audit.append(tx, actor, 'template.change', `template/${name}`, tenantId, { body: audited });
      return viewOf(changed, await tenantNames(tx, [changed]));
    });
  }

  /** DRVMs that were made from it stay as they are. */
  async remove(actor: Actor, reference: string, generation: number | null): Promise<void> {
    requirePermission(actor, 'template:write');
    await this.database.as(actor, async (tx) => {
      const row = await findTemplate(tx, actor, reference);
      requireGeneration(`the template ${row.name}`, generation, row.generation);
      const { count } = await tx.template.deleteMany({ where: { id: row.id } });
      if (count === 0) {
        throw new DrvsError('NotAllowed', msg`the template ${row.name} is for all departments`, {
          hint: 'Only a supra-administrator deletes it.',
        });
      }
      await this.audit.append(tx, actor, 'template.delete', `template/${row.name}`, row.tenantId, {});
    });
  }

  /** A creation: the template, and over it what is said. @throws ZodError where the two do not make a whole */
  async requestOf(
    actor: Actor,
    reference: string,
    over: Readonly<Record<string, unknown>>,
  ): Promise<NewDrvm> {
    return requestFrom(await this.#requestOf(actor, reference, over.tenant), over);
  }

  /** A member's creation: a template of the department as it is, with a name. */
  async ownRequestOf(
    actor: Actor,
    reference: string,
    { name, dryRun, tenant: asked, ...others }: Readonly<Record<string, unknown>>,
  ): Promise<NewDrvm> {
    if ((await personalQuotaOf(this.database.unrestricted, actor.tenantId!)) === null) throw noSelfService();
    const { body, tenant } = await this.show(actor, reference);
    if (tenant === null) {
      throw new DrvsError('NotAllowed', msg`the template ${reference} does not belong to your department`, {
        hint: '`drvs home` lists the templates that you can use.',
      });
    }
    const [field] = Object.keys(others);
    if (field !== undefined) {
      throw new DrvsError(
        'NotAllowed',
        msg`only an administrator can set ${field} for a DRVM from a template`,
        {
          field,
          hint: 'Give only a name.',
        },
      );
    }
    return requestFrom(body, { name, dryRun, tenant: asked });
  }

  /** What a template says; one of a department also says for whom, to who belongs to none. */
  async #requestOf(actor: Actor, reference: string, wantedFor?: unknown): Promise<Record<string, unknown>> {
    const { body, tenant } = await this.show(actor, reference, wantedFor);
    return { ...(tenant !== null && actor.tenantId === null ? { tenant } : {}), ...body };
  }

  /** Line by line; what one line is refused for does not keep the others from being made. */
  async import(
    actor: Actor,
    reference: string,
    { rows: given = [], file, timeZone, dryRun }: Import,
  ): Promise<ImportView> {
    requirePermission(actor, 'drvm:write');
    const template = await this.#requestOf(actor, reference);
    const { rows, notices } =
      file === undefined
        ? {
            rows: given.map((fields): ImportRow => ({ fields, line: null, columns: {}, fault: null })),
            notices: [],
          }
        : await readImportFile(file, timeZone);
    const plan = dryRun ? await this.planner.begin(actor) : null;
    const site = await this.site.defaultDvos();
    const firstLines = new Map<string, number>();
    const views: ImportRowView[] = [];
    for (const [place, { fields, line, columns, fault }] of rows.entries()) {
      const name = String(fields.name ?? '');
      const view: ImportRowView = {
        row: place + 1,
        line,
        name,
        outcome: 'refused',
        values: null,
        nodes: [],
        operation: null,
        column: null,
        error: null,
      };
      try {
        if (fault) throw fault;
        requireName(name);
        const request = withDefaults(requestFrom(template, fields), site);
        view.values = valuesOf(request);
        const key = `${request.tenant ?? ''}/${name}`;
        if (firstLines.has(key)) {
          throw new DrvsError('AlreadyExists', msg`${name} is also named on line ${firstLines.get(key)}`, {
            field: 'name',
            hint: 'Remove or rename one of the two.',
          });
        }
        firstLines.set(key, line ?? view.row);
        views.push({ ...view, ...(await this.#place(actor, request, plan)) });
      } catch (thrown) {
        const error = toDrvsError(thrown);
        const { code, field } = error;
        if (code === 'Internal') throw thrown;
        const column = Object.entries(columns).find(([key]) => key === field?.split('.')[0])?.[1] ?? null;
        views.push({ ...view, column, error: errorSummary(error) });
      }
    }
    return { rows: views, ...noticeFields([...notices, ...defaultWarnings(template, site)]) };
  }

  async #place(
    actor: Actor,
    request: SettledDrvm,
    plan: ForkedLedger | null,
  ): Promise<Partial<ImportRowView>> {
    if (plan) {
      if (request.lease) leaseColumns(request.lease, new Date());
      return { outcome: 'fits', nodes: await plan.place(request) };
    }
    const made = await this.queue.createOrWait(actor, request);
    if ('waiting' in made) return { outcome: 'waiting' };
    return {
      outcome: 'created',
      nodes: made.drvm.nodes.map(({ node }) => node),
      operation: made.operation.id,
    };
  }
}

/** An image that is imported later, or a template for all departments, is checked when a DRVM is created. */
async function requireSuitableImage(
  tx: Transaction,
  tenantId: string | null,
  body: object,
  { defaultDvos }: DefaultDvos,
): Promise<void> {
  const { dvos = defaultDvos, image } = TemplateBody.parse(body);
  const row = tenantId && image && (await findNamedImage(tx, tenantId, image));
  if (row) requireImageFor(dvos, row);
}

function requireName(name: string): void {
  if (Name.safeParse(name).success) return;
  const rule = 'A name has 1 to 63 of the characters a-z, 0-9 and -.';
  const suggestion = suggestName(name);
  throw new DrvsError(
    'InvalidInput',
    name === '' ? 'the name is missing' : msg`"${name}" is not a valid DRVM name`,
    {
      field: 'name',
      hint: suggestion === '' ? rule : msg`Write ${suggestion}. ${rule}`,
    },
  );
}

function valuesOf(request: NewDrvm): ImportRowView['values'] {
  const { tenant, owner, cpu, memoryMiB, diskGiB, networkMbps, lease } = request;
  const amounts = { cpu, memoryMiB, diskGiB, networkMbps };
  const leaseEndsAt = lease?.endsAt === undefined ? null : new Date(lease.endsAt).toISOString();
  return {
    tenant: tenant ?? null,
    owner: owner ?? null,
    ...amounts,
    leaseSeconds: lease?.forSeconds ?? null,
    leaseEndsAt,
  };
}

/** By id or name; a department's own before one of the same name that is for all. */
async function findTemplate(
  tx: Transaction,
  actor: Actor,
  reference: string,
  tenant?: unknown,
): Promise<Template> {
  const preferred = typeof tenant === 'string' ? tenant : actor.tenantId;
  const row = await findInTenants(tx, reference, preferred, (where) => tx.template.findMany({ where }));
  if (row) return row;
  throw new DrvsError('NotFound', msg`there is no template ${reference}`, {
    hint: 'See `drvs template list`.',
  });
}

async function tenantNames(tx: Transaction, rows: readonly Template[]): Promise<ReadonlyMap<string, string>> {
  const ids = rows.flatMap(({ tenantId }) => (tenantId === null ? [] : [tenantId]));
  const tenants = await tx.tenant.findMany({ where: { id: { in: ids } }, select: { id: true, name: true } });
  return new Map(tenants.map(({ id, name }) => [id, name]));
}

function viewOf(row: Template, tenants: ReadonlyMap<string, string>): TemplateView {
  return {
    id: row.id,
    name: row.name,
    tenant: row.tenantId === null ? null : (tenants.get(row.tenantId) ?? null),
    description: row.description,
    body: row.body as Record<string, unknown>,
    createdBy: row.createdBy,
    createdAt: row.createdAt.toISOString(),
    generation: row.generation,
  };
}
