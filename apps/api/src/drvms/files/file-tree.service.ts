import type { TreeEntry, TreePage } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Reply } from '../../cluster/agents/agent-link.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { PrimaryService } from '../processes/primary.service.js';

/** Directory trees of a DRVM, read and written in batches. Each batch is audited. */
@Injectable()
export class FileTreeService {
  constructor(
    private readonly home: PrimaryService,
    private readonly audit: AuditService,
  ) {}

  async read(actor: Actor, drvm: string, path: string, after: string | null): Promise<Reply<TreePage>> {
    requirePermission(actor, 'file:read');
    const found = await this.home.use(actor, drvm, 'view');
    await this.audit.record(actor, 'file.read', `drvm/${found.name}`, found.tenantId, {
      path,
      recursive: true,
      after,
    });
    return this.home.call(found, 'file.readTree', { path, after });
  }

  async write(
    actor: Actor,
    drvm: string,
    path: string,
    entries: TreeEntry[],
    body: Uint8Array,
  ): Promise<void> {
    requirePermission(actor, 'file:write');
    const found = await this.home.use(actor, drvm, 'use');
    const details =
      entries.length === 1
        ? { path: `${path.replace(/\/$/, '')}/${entries[0]!.path}` }
        : {
            path,
            entries: entries.length,
            first: entries[0]?.path ?? null,
            last: entries.at(-1)?.path ?? null,
          };
    await this.audit.around(actor, 'file.write', `drvm/${found.name}`, found.tenantId, details, () =>
      this.home.call(found, 'file.writeTree', { path, entries }, { body }),
    );
  }
}
