import {
  type Amounts,
  DrvsError,
  msg,
  NO_RESOURCES,
  type Page,
  type ResourceAmounts,
  type TenantView,
} from '@drvs/contracts';
import { dominantShare } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Prisma, Tenant } from '../../gen/client.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { auditDetails } from '../../platform/audit/audit-details.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { alreadyExists } from '../../platform/database/sql-state.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { byReference, isId } from '../../platform/http/reference.js';
import { cpuToMilli, toAmounts } from '../../platform/resources/amounts.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { AllowedDvos } from './allowed-dvos.js';
import { clusterTotals } from './cluster-totals.js';
import { DeviceQuota, deviceQuotaOf, devicesByTenant, MAX_DEVICE_TYPES } from './device-quota.js';
import { storedSoftware } from './stored-software.js';
import { CHANGE_QUOTA, type ChangedTenant, MAX_AMOUNT, tenantRepository } from './tenant.repository.js';

const NAME_PATTERN = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
export const Name = z
  .string()
  .regex(
    NAME_PATTERN,
    'a name has 1 to 63 of the characters a-z, 0-9 and -, and begins and ends with a letter or digit',
  );

const MAX_WEIGHT = 1_000;
/** The longest that the cluster's totals are cached for computing shares. */
const TOTALS_KEPT_MS = 2_000;
const limit = z.int().min(0).max(MAX_AMOUNT).nullable().optional();
/** A class that is left out stays as it was; null lifts its limit. */
const Quota = z.strictObject({
  cpu: z
    .number()
    .min(0)
    .max(MAX_AMOUNT / 1000)
    .nullable()
    .optional(),
  memoryMiB: limit,
  diskGiB: limit,
  networkMbps: limit,
});
type Quota = z.infer<typeof Quota>;

const Weight = z.number().gt(0).max(MAX_WEIGHT);
export const NewTenant = z.strictObject({
  name: Name,
  quota: Quota.default({}),
  devices: DeviceQuota.default({}),
  weight: Weight.default(1),
  allowedDvos: AllowedDvos.optional().describe("Default: the site's default kind, if it needs permission"),
});
/** What is left out stays; a type of device that is null has no limit any more. */
export const TenantChange = z.strictObject({
  quota: Quota.optional(),
  devices: z.record(z.string().max(40), z.int().min(0).max(100_000).nullable()).optional(),
  weight: Weight.optional(),
  allowedDvos: AllowedDvos.optional(),
});

/** Departments and their quotas. */
@Injectable()
export class TenantsService {
  #totalsRead: { at: number; totals: Promise<Readonly<Record<string, number>>> } | null = null;

  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly settings: SettingsService,
  ) {}

  async list(actor: Actor, query: PageQuery): Promise<Page<TenantView>> {
    requirePermission(actor, 'tenant:read');
    const page = keyset(query, 'name', 'asc');
    const rows = await this.database.as(actor, (tx) => tx.tenant.findMany(page.args));
    // The totals include the DRVMs that a member cannot see.
    const views = await this.#views(this.database.unrestricted, rows);
    return page.of(rows, (row) => views.get(row.id) as TenantView);
  }

  async show(actor: Actor, reference: string): Promise<TenantView> {
    requirePermission(actor, 'tenant:read');
    const row = await this.database.as(actor, (tx) => findTenant(tx, reference));
    return this.#view(this.database.unrestricted, row);
  }

  async create(
    actor: Actor,
    { name, quota, devices, weight, allowedDvos: given }: z.infer<typeof NewTenant>,
  ): Promise<TenantView> {
    requirePermission(actor, 'tenant:write');
    const allowedDvos = given ?? ((await this.settings.get('site.defaultDvos')) === 'linux' ? ['linux'] : []);
    return this.database.as(actor, async (tx) => {
      const data = { name, ...quotaColumns(quota), quotaDevices: devices, weight, allowedDvos };
      const row = await tenantRepository
        .create(tx, data)
        .catch(alreadyExists(msg`there is already a department named ${name}`));
      await this.audit.append(tx, actor, 'tenant.create', `tenant/${name}`, row.id, {
        quota,
        devices,
        weight,
        allowedDvos,
      });
      return this.#view(tx, row);
    });
  }

  /** A quota below what is held stops new requests and takes nothing away. */
  async change(
    actor: Actor,
    reference: string,
    change: z.infer<typeof TenantChange>,
    generation: number | null,
  ): Promise<TenantView> {
    requirePermission(actor, 'tenant:write');
    const { quota = {}, devices, weight, allowedDvos } = change;
    if ((devices ?? weight ?? allowedDvos) !== undefined)
      return this.#set(actor, reference, change, generation);
    const columns = quotaColumns(quota);
    const [row] = await this.database.change<ChangedTenant>(actor, CHANGE_QUOTA, [
      isId(reference) ? reference : null,
      isId(reference) ? null : reference,
      generation,
      ...[
        columns.quotaCpuMilli,
        columns.quotaMemoryMiB,
        columns.quotaDiskGiB,
        columns.quotaNetworkMbps,
      ].flatMap((value) => [value !== undefined, value ?? null]),
      actorLabel(actor),
      JSON.stringify(auditDetails(actor, { quota })),
    ]);
    if (!row) throw noTenant(reference);
    requireGeneration(`the department ${row.name}`, generation, row.generationBefore);
    return viewOf(row, row.used, row.usedDevices, await this.#totals());
  }

  /** Weight, limits of devices and allowed kinds, which are changed seldom. */
  async #set(
    actor: Actor,
    reference: string,
    { quota, devices, weight, allowedDvos }: z.infer<typeof TenantChange>,
    generation: number | null,
  ): Promise<TenantView> {
    return this.database.as(actor, async (tx) => {
      const { id } = await findTenant(tx, reference);
      await lockTenant(tx, id);
      const before = await tx.tenant.findUniqueOrThrow({ where: { id } });
      requireGeneration(`the department ${before.name}`, generation, before.generation);
      const row = await tenantRepository.revise(tx, id, {
        ...(quota ? quotaColumns(quota) : {}),
        ...(devices ? { quotaDevices: changedDeviceQuota(deviceQuotaOf(before), devices) } : {}),
        weight,
        allowedDvos,
      });
      await this.audit.append(tx, actor, 'tenant.set', `tenant/${row.name}`, id, {
        quota,
        quotaBefore: quota && auditedQuota(before),
        devices,
        devicesBefore: devices && deviceQuotaOf(before),
        weight,
        allowedDvos,
      });
      return this.#view(tx, row);
    });
  }

  async #view(tx: Transaction, row: Tenant): Promise<TenantView> {
    return (await this.#views(tx, [row])).get(row.id) as TenantView;
  }

  async #views(tx: Transaction, rows: readonly Tenant[]): Promise<Map<string, TenantView>> {
    const ids = rows.map(({ id }) => id);
    const used = await usedByTenant(tx, ids);
    const devices = await devicesByTenant(tx, ids);
    const there = await this.#totals();
    return new Map(rows.map((row) => [row.id, viewOf(row, used.get(row.id), devices.get(row.id), there)]));
  }

  /** What the cluster has in all is not for departments to read; their part of it is. */
  async #totals(): Promise<Readonly<Record<string, number>>> {
    const now = Date.now();
    if (this.#totalsRead === null || now - this.#totalsRead.at > TOTALS_KEPT_MS) {
      this.#totalsRead = { at: now, totals: clusterTotals(this.database.unrestricted) };
      this.#totalsRead.totals.catch(() => {
        this.#totalsRead = null;
      });
    }
    return this.#totalsRead.totals;
  }

  async remove(actor: Actor, reference: string, generation: number | null): Promise<void> {
    requirePermission(actor, 'tenant:write');
    await this.database.as(actor, async (tx) => {
      const row = await findTenant(tx, reference);
      requireGeneration(`the department ${row.name}`, generation, row.generation);
      const [drvms, users] = [
        await tx.drvm.count({ where: { tenantId: row.id } }),
        await tx.user.count({ where: { tenantId: row.id } }),
      ];
      if (drvms > 0 || users > 0) {
        throw new DrvsError(
          'StateConflict',
          msg`the department ${row.name} is not empty (DRVMs: ${drvms}, people: ${users})`,
          {
            hint: 'Delete or move them first.',
            details: { drvms, users },
          },
        );
      }
      if (await tx.image.count({ where: { tenantId: row.id } })) {
        throw new DrvsError('StateConflict', msg`the department ${row.name} still has images`, {
          hint: msg`Delete them first; see \`drvs image list --tenant ${row.name}\`.`,
        });
      }
      if (await tx.environment.count({ where: { tenantId: row.id } })) {
        throw new DrvsError(
          'StateConflict',
          msg`the department ${row.name} still has software environments`,
          {
            hint: 'Delete them first.',
          },
        );
      }
      const admission = await tx.drvmShare.findFirst({
        where: { tenantId: row.id },
        include: { drvm: { include: { tenant: true } } },
      });
      if (admission) {
        const drvm = `${admission.drvm.tenant.name}~${admission.drvm.name}`;
        throw new DrvsError('StateConflict', msg`the department ${row.name} is still admitted to ${drvm}`, {
          hint: msg`Withdraw it first: \`drvs drvm unshare ${drvm} department:${row.name}\`.`,
        });
      }
      await tenantRepository.remove(tx, row.id);
      await this.audit.append(tx, actor, 'tenant.delete', `tenant/${row.name}`, null, {});
    });
  }
}

/** @throws DrvsError NotFound, also for a tenant that the transaction's actor may not see. */
export async function findTenant(tx: Transaction, reference: string): Promise<Tenant> {
  const row = await tx.tenant.findFirst({ where: byReference(reference) });
  if (row) return row;
  throw noTenant(reference);
}

const TENANT_BY_ID = { name: 'tenant-by-id', text: 'SELECT id, name FROM tenant WHERE id = $1::uuid' };
const TENANT_BY_NAME = { name: 'tenant-by-name', text: 'SELECT id, name FROM tenant WHERE name = $1' };

/** As `findTenant`, by one statement, for what is asked often. @throws DrvsError NotFound */
export async function readTenant(
  database: Database,
  actor: Actor,
  reference: string,
): Promise<{ id: string; name: string }> {
  const statement = isId(reference) ? TENANT_BY_ID : TENANT_BY_NAME;
  const [row] = await database.read<{ id: string; name: string }>(actor, statement, [reference]);
  if (row) return row;
  throw noTenant(reference);
}

const noTenant = (reference: string): DrvsError =>
  new DrvsError('NotFound', msg`there is no department ${reference}`, {
    field: 'tenant',
    hint: 'See `drvs tenant list`.',
  });

/** What the DRVMs of each tenant hold, and its images and environments, which are rounded up to whole GiB together. */
export async function usedByTenant(tx: Transaction, ids: string[]): Promise<Map<string, ResourceAmounts>> {
  const rows = await tx.slice.groupBy({
    by: ['tenantId'],
    where: { tenantId: { in: ids } },
    _sum: { chargedCpuMilli: true, chargedMemoryMiB: true, diskGiB: true, networkMbps: true },
  });
  const used = new Map(
    rows.map(({ tenantId, _sum }) => [
      tenantId,
      {
        cpuMilli: _sum.chargedCpuMilli ?? 0,
        memoryMiB: _sum.chargedMemoryMiB ?? 0,
        diskGiB: _sum.diskGiB ?? 0,
        networkMbps: _sum.networkMbps ?? 0,
      },
    ]),
  );
  for (const [tenantId, bytes] of await storedSoftware(tx, ids)) {
    const held = used.get(tenantId) ?? NO_RESOURCES;
    used.set(tenantId, { ...held, diskGiB: held.diskGiB + Math.ceil(bytes / 2 ** 30) });
  }
  return used;
}

/** What the DRVMs of one tenant hold. */
export async function usedBy(tx: Transaction, tenantId: string): Promise<ResourceAmounts> {
  return (await usedByTenant(tx, [tenantId])).get(tenantId) ?? NO_RESOURCES;
}

/** The tenant's limit of each class; null is no limit. */
export function quotaOf(row: Tenant): Record<keyof ResourceAmounts, number | null> {
  return {
    cpuMilli: row.quotaCpuMilli,
    memoryMiB: row.quotaMemoryMiB,
    diskGiB: row.quotaDiskGiB,
    networkMbps: row.quotaNetworkMbps,
  };
}

/** A quota as the audit log has it, in the units of the API; null is no limit. */
function auditedQuota(row: Tenant): Record<keyof Amounts, number | null> {
  const { cpuMilli, ...others } = quotaOf(row);
  return { cpu: cpuMilli === null ? null : cpuMilli / 1000, ...others };
}

function quotaColumns({ cpu, memoryMiB, diskGiB, networkMbps }: Quota) {
  return {
    quotaCpuMilli: cpu === null || cpu === undefined ? cpu : cpuToMilli(cpu),
    quotaMemoryMiB: memoryMiB,
    quotaDiskGiB: diskGiB,
    quotaNetworkMbps: networkMbps,
  } satisfies Prisma.TenantUpdateInput;
}

function viewOf(
  row: Tenant,
  used: ResourceAmounts = NO_RESOURCES,
  devices: Record<string, number> = {},
  there: Readonly<Record<string, number>> = {},
): TenantView {
  const quota: Partial<Amounts> = {};
  if (row.quotaCpuMilli !== null) quota.cpu = row.quotaCpuMilli / 1000;
  if (row.quotaMemoryMiB !== null) quota.memoryMiB = row.quotaMemoryMiB;
  if (row.quotaDiskGiB !== null) quota.diskGiB = row.quotaDiskGiB;
  if (row.quotaNetworkMbps !== null) quota.networkMbps = row.quotaNetworkMbps;
  const { share, class: dominant } = dominantShare({ ...used, ...devices }, there);
  return {
    id: row.id,
    name: row.name,
    quota,
    used: toAmounts(used),
    devices: { quota: deviceQuotaOf(row), used: devices },
    weight: row.weight,
    allowedDvos: row.allowedDvos,
    dominantShare: { share: Math.round(share * 10_000) / 10_000, class: dominant },
    generation: row.generation,
  };
}

function changedDeviceQuota(
  before: Readonly<Record<string, number>>,
  change: Readonly<Record<string, number | null>>,
): Record<string, number> {
  const after: Record<string, number> = { ...before };
  for (const [type, limit] of Object.entries(change)) {
    if (limit === null) delete after[type];
    else after[type] = limit;
  }
  const parsed = DeviceQuota.safeParse(after);
  if (parsed.success && Object.keys(after).length <= MAX_DEVICE_TYPES) return after;
  throw new DrvsError(
    'InvalidInput',
    msg`a quota names at most ${MAX_DEVICE_TYPES} types of device, such as gpu`,
    {
      field: 'devices',
    },
  );
}
