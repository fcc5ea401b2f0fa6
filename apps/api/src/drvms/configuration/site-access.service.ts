import {
  DrvsError,
  messageOf,
  msg,
  NodeInventory,
  type Page,
  SiteAccess,
  type SiteAccessView,
  siteFolderPath,
} from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import type { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { Tenant } from '../../gen/client.js';
import { tenantRepository } from '../../identity/tenants/tenant.repository.js';
import { findTenant } from '../../identity/tenants/tenants.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { SpecPush } from '../specs/spec-push.js';
import { addsRange, requireOutboundOn } from './outbound-check.js';

const CALLS_AT_ONCE = 16;
const CHECK_TIMEOUT_MS = 30_000;

/** Each field that is given replaces the current one. */
export const SiteAccessChange = SiteAccess.partial()
  .strict()
  .meta({
    example: { folders: ['/opt/software'], outbound: ['10.1.0.7/32'], proxy: 'http://10.1.0.7:3128' },
  });
export type SiteAccessChange = z.infer<typeof SiteAccessChange>;

/** The nodes' folders and network are the cluster's, so a supra-administrator grants them to a tenant. */
@Injectable()
export class SiteAccessService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly links: AgentLinks,
    private readonly specs: SpecPush,
  ) {}

  async list(actor: Actor, query: PageQuery): Promise<Page<SiteAccessView>> {
    requirePermission(actor, 'tenant:read');
    const page = keyset(query, 'name', 'asc');
    return page.of(await this.database.as(actor, (tx) => tx.tenant.findMany(page.args)), viewOf);
  }

  async show(actor: Actor, reference: string): Promise<SiteAccessView> {
    requirePermission(actor, 'tenant:read');
    return viewOf(await this.database.as(actor, (tx) => findTenant(tx, reference)));
  }

  async change(
    actor: Actor,
    reference: string,
    change: SiteAccessChange,
    generation: number | null,
  ): Promise<SiteAccessView> {
    requirePermission(actor, 'node:write');
    const { id, name, ...before } = await this.database.as(actor, (tx) => findTenant(tx, reference));
    const [folders, outbound] = [change.folders, change.outbound].map(
      (list) => list && [...new Set(list)].sort(),
    );
    if (folders && new Set(folders.map(siteFolderPath)).size < folders.length) {
      throw new DrvsError('InvalidInput', 'a folder is listed as both read-only and writable', {
        field: 'folders',
        hint: 'List each path once.',
      });
    }
    await this.#requireOnNodes(folders?.filter((path) => !before.folders.includes(path)) ?? []);
    if (addsRange(before.outbound, outbound)) {
      const nodes = await this.database.unrestricted.node.findMany({
        where: { foundTraits: { hasSome: ['dvos:linux', 'dvos:vm'] } },
        select: { id: true, name: true },
      });
      await requireOutboundOn(this.links, nodes);
    }
    const { tenant, slices } = await this.database.system(async (tx) => {
      const tenant = await tenantRepository.revise(tx, id, { folders, outbound, proxy: change.proxy });
      requireGeneration(`the department ${name}`, generation, tenant.generation - 1);
      const slices = await sliceRepository.renewSpecsOfLinuxDrvms(tx, id);
      await this.audit.append(tx, actor, 'tenant.set', `tenant/${name}`, id, change);
      return { tenant, slices };
    });
    await this.specs.pushAll(slices);
    return viewOf(tenant);
  }

  /** A mistyped path would keep all of the tenant's tasks from starting. A node that is away checks it at each start. */
  async #requireOnNodes(folders: string[]): Promise<void> {
    if (folders.length === 0) return;
    const nodes = await this.database.unrestricted.node.findMany({
      select: { id: true, name: true, inventory: true },
    });
    const hosts = new Map<string, string>();
    await forEachConcurrently(CALLS_AT_ONCE, nodes, async ({ id, name, inventory }) => {
      if (!NodeInventory.safeParse(inventory).data?.traits.includes('dvos:linux')) return;
      const agent = await this.links.reach(id).catch(() => null);
      const response = await agent
        ?.call('node.checkFolders', { folders }, { timeoutMs: CHECK_TIMEOUT_MS })
        .catch((cause: Error) => {
          throw new DrvsError('StateConflict', msg`${name}: ${messageOf(cause)}`, {
            field: 'folders',
            hint: 'Name the real path of a folder that every node has, and that every user may read. For a tree with permissions of its own, such as /projects, use `--site-accounts` or PATH:site.',
            cause,
          });
        });
      for (const [path, host] of Object.entries(response?.result.hosts ?? {})) {
        if ((hosts.get(path) ?? host) !== host) {
          throw new DrvsError(
            'StateConflict',
            msg`${path} is on a node's own disk, so a task that moves would lose what it wrote`,
            {
              field: 'folders',
              hint: 'Mount it on every node from a file server, or add it read-only.',
            },
          );
        }
        hosts.set(path, host);
      }
    });
  }
}

const viewOf = ({ name, folders, outbound, proxy, generation }: Tenant): SiteAccessView => ({
  tenant: name,
  folders,
  outbound,
  proxy,
  generation,
});
