import { DrvsError, msg, QuarantinedCopy } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { Prisma } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission, seesWholeCluster } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { isId } from '../../platform/http/reference.js';
import { AGENT_CALL, describeCopy } from '../pool/stored-copy.js';
import { CopyVerdicts } from './copy-verdicts.js';
import { quarantineRepository } from './quarantine.repository.js';

export const PurgeRequest = z.strictObject({
  node: z.string().max(100).optional().describe('Only the copy on this node'),
});
export type PurgeRequest = z.infer<typeof PurgeRequest>;

const WITH_NODE = { node: { select: { name: true } } } as const;
type Row = Prisma.QuarantinedCopyGetPayload<{ include: typeof WITH_NODE }>;

@Injectable()
export class QuarantineService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly links: AgentLinks,
    private readonly verdicts: CopyVerdicts,
  ) {}

  async list(actor: Actor): Promise<QuarantinedCopy[]> {
    requirePermission(actor, 'node:read');
    if (!seesWholeCluster(actor))
      throw new DrvsError('NotAllowed', 'the quarantine belongs to the whole cluster', {
        hint: 'Ask a supra-administrator.',
      });
    const rows = await this.database.unrestricted.quarantinedCopy.findMany({
      include: WITH_NODE,
      orderBy: [{ name: 'asc' }, { drvmId: 'asc' }, { node: { name: 'asc' } }],
    });
    return rows.map(viewOf);
  }

  /** Erases quarantined copies for good. Their nodes must be connected. @returns what was erased */
  async purge(actor: Actor, reference: string, { node }: PurgeRequest): Promise<QuarantinedCopy[]> {
    requirePermission(actor, 'node:write');
    const rows = await findQuarantined(this.database.unrestricted, reference, node);
    for (const row of rows) await this.#requireStillQuarantined(row);
    for (const {
      drvmId,
      nodeId,
      name,
      role,
      node: { name: nodeName },
    } of rows) {
      await this.database.system((tx) =>
        this.audit.append(tx, actor, 'quarantine.purge', `drvm/${name ?? drvmId}`, null, {
          drvmId,
          node: nodeName,
          role,
        }),
      );
      await (await this.links.reach(nodeId, nodeName)).call('drvm.delete', { drvmId }, AGENT_CALL);
      await quarantineRepository.remove(this.database.unrestricted, { drvmId, nodeId });
    }
    return rows.map(viewOf);
  }

  /** The list lags behind the nodes by a report, and may itself come from a dump. */
  async #requireStillQuarantined({ drvmId, nodeId, node }: Row): Promise<void> {
    const copy = await describeCopy(await this.links.reach(nodeId, node.name), drvmId);
    if (copy === null) return;
    const found = { drvmId, nodeId, generation: copy.spec?.generation ?? 0, copy };
    if ((await this.verdicts.judge(found)) !== 'current') return;
    throw new DrvsError('StateConflict', msg`the copy on ${node.name} is in use again`, {
      hint: 'See `drvs quarantine list`.',
    });
  }
}

/** The quarantined copies of one DRVM, by its id or name: at least one. @throws DrvsError NotFound, InvalidInput */
export async function findQuarantined(tx: Transaction, reference: string, node?: string): Promise<Row[]> {
  const rows = await tx.quarantinedCopy.findMany({
    where: { ...(isId(reference) ? { drvmId: reference } : { name: reference }), node: { name: node } },
    include: WITH_NODE,
  });
  const ids = [...new Set(rows.map(({ drvmId }) => drvmId))];
  if (ids.length === 1) return rows;
  if (ids.length === 0) {
    throw new DrvsError(
      'NotFound',
      msg`no copy of ${reference} is quarantined${node === undefined ? '' : msg` on ${node}`}`,
      { hint: 'See `drvs quarantine list`.' },
    );
  }
  throw new DrvsError('InvalidInput', msg`several quarantined DRVMs are named ${reference}`, {
    field: 'drvm',
    hint: msg`Use its id: ${ids.join(', ')}.`,
  });
}

const viewOf = (row: Row): QuarantinedCopy =>
  QuarantinedCopy.parse({ ...row, node: row.node.name, since: row.since.toISOString() });
