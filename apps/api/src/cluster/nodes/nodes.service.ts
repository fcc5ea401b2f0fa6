import { DrvsError, joinToken, msg, type NodeDetailView, type NodeView, type Page } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { credentialRepository } from '../../identity/auth/credential.repository.js';
import { earliest, lockIssuer } from '../../identity/auth/token-lineage.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { newEnrolmentToken } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { decodeCursor, keyset, type PageQuery } from '../../platform/http/paging.js';
import { byReference } from '../../platform/http/reference.js';
import { ApiAuthority } from '../../platform/tls/api-authority.js';
import { sliceRepository } from '../slices/slice.repository.js';
import { lockInventories } from './inventory.repository.js';
import { requireLost } from './lost-node.js';
import { nodeRepository } from './node.repository.js';
import { NodeReads } from './node-reads.js';
import { labelsOf, type NodeRow, nodeDetailViewOf, WITH_LEDGER } from './node-view.js';

const DEFAULT_ENROLMENT_SECONDS = 3_600;
const MAX_ENROLMENT_SECONDS = 30 * 86_400;
const MAX_LABELS = 64;
/** More than one cluster has. */
const MAX_NODES = 100_000;

export const EnrolmentRequest = z.strictObject({
  expiresIn: z.int().min(1).max(MAX_ENROLMENT_SECONDS).default(DEFAULT_ENROLMENT_SECONDS).describe('Seconds'),
});
const LabelKey = z.string().regex(/^[a-zA-Z0-9]([a-zA-Z0-9._/-]{0,61}[a-zA-Z0-9])?$/);
/** A label that is left out stays; null removes it. */
export const NodeChange = z.strictObject({ labels: z.record(LabelKey, z.string().max(200).nullable()) });

type LostNodeHandler = (tx: Transaction, node: NodeRow, by: string) => Promise<void>;

@Injectable()
export class NodesService {
  readonly #lostNodeHandlers: LostNodeHandler[] = [];
  readonly #reads: NodeReads;

  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly authority: ApiAuthority,
  ) {
    this.#reads = new NodeReads(database);
  }

  async list(actor: Actor, { limit, cursor }: PageQuery): Promise<Page<NodeView>> {
    requirePermission(actor, 'node:read');
    return this.#reads.page(actor, limit, decodeCursor(cursor));
  }

  /** @param view what is made of each node's row */
  async listAs<T>(actor: Actor, query: PageQuery, view: (row: NodeRow, actor: Actor) => T): Promise<Page<T>> {
    requirePermission(actor, 'node:read');
    const page = keyset(query, 'name', 'asc');
    const rows = await this.database.as(actor, (tx) =>
      tx.node.findMany({ ...page.args, include: WITH_LEDGER }),
    );
    return page.of(rows, (row) => view(row, actor));
  }

  async show(actor: Actor, reference: string): Promise<NodeDetailView> {
    requirePermission(actor, 'node:read');
    return this.database.as(actor, async (tx) => nodeDetailViewOf(await findNode(tx, reference), actor));
  }

  /** Every node the actor may see, with what is on it, in one read. @param ids only these */
  async all<T>(actor: Actor, view: (row: NodeRow, actor: Actor) => T, ids?: readonly string[]): Promise<T[]> {
    requirePermission(actor, 'node:read');
    const rows = await this.database.as(actor, (tx) =>
      tx.node.findMany({
        where: ids && { id: { in: [...ids] } },
        orderBy: { name: 'asc' },
        include: WITH_LEDGER,
      }),
    );
    return rows.map((row) => view(row, actor));
  }

  /** Every node the actor may see, of what is on it the sums. */
  async sums(actor: Actor): Promise<NodeView[]> {
    requirePermission(actor, 'node:read');
    return (await this.#reads.page(actor, MAX_NODES, null)).items;
  }

  async createEnrolmentToken(
    actor: Actor,
    { expiresIn }: z.infer<typeof EnrolmentRequest>,
  ): Promise<{ token: string; expiresAt: string }> {
    requirePermission(actor, 'node:write');
    const { token, hash } = newEnrolmentToken();
    const fingerprint = await this.authority.fingerprint();
    return this.database.as(actor, async (tx) => {
      const expiresAt = earliest(new Date(Date.now() + expiresIn * 1000), await lockIssuer(tx, actor));
      const issuer = { createdBy: actorLabel(actor), createdById: actor.userId, parentId: actor.tokenId };
      await credentialRepository.createEnrolmentTokens(tx, [{ hash, expiresAt, ...issuer }]);
      await this.audit.append(tx, actor, 'node.enrolment-token', 'node', null, {
        expiresAt: expiresAt.toISOString(),
      });
      return { token: joinToken(token, fingerprint), expiresAt: expiresAt.toISOString() };
    });
  }

  async change(
    actor: Actor,
    reference: string,
    { labels }: z.infer<typeof NodeChange>,
    generation: number | null,
  ): Promise<NodeDetailView> {
    requirePermission(actor, 'node:write');
    return this.database.as(actor, async (tx) => {
      const { id } = await findNode(tx, reference);
      await tx.$queryRaw`SELECT 1 FROM node WHERE id = ${id}::uuid FOR UPDATE`;
      const before = await findNode(tx, id);
      requireGeneration(`the node ${before.name}`, generation, before.generation);
      const after: Record<string, string> = labelsOf(before);
      for (const [key, value] of Object.entries(labels)) {
        if (value === null) delete after[key];
        else after[key] = value;
      }
      if (Object.keys(after).length > MAX_LABELS) {
        throw new DrvsError('InvalidInput', msg`a node has at most ${MAX_LABELS} labels`, {
          field: 'labels',
        });
      }
      await nodeRepository.revise(tx, id, { labels: after });
      await this.audit.append(tx, actor, 'node.label', `node/${before.name}`, null, { labels });
      return nodeDetailViewOf(await findNode(tx, id), actor);
    });
  }

  /** `handler` runs in the transaction that removes a lost node with its slices, before the node is deleted. */
  onLostNodeRemoved(handler: LostNodeHandler): void {
    this.#lostNodeHandlers.push(handler);
  }

  /**
   * For good: its agent's credential ends with it. A node that holds something is removed only by force, when it is
   * lost: its slices go with it, and the DRVMs that had them get an event.
   */
  async remove(
    actor: Actor,
    reference: string,
    generation: number | null,
    loss: { force: boolean; confirm: string | null } = { force: false, confirm: null },
  ): Promise<void> {
    requirePermission(actor, 'node:write');
    const { id } = await this.database.as(actor, (tx) => findNode(tx, reference));
    await this.database.system(async (tx) => {
      await lockInventories(tx, [id]);
      const row = await findNode(tx, id);
      requireGeneration(`the node ${row.name}`, generation, row.generation);
      const holders = [...new Set(row.slices.map(({ drvm }) => drvm.name))];
      if (holders.length > 0) {
        requireLost(row, holders, loss);
        for (const handler of this.#lostNodeHandlers) await handler(tx, row, actorLabel(actor));
      }
      await sliceRepository.renewSpecsOfDrvmsDrainedFrom(tx, id);
      await nodeRepository.remove(tx, id);
      await recordEvent(tx, {
        kind: 'node.removed',
        nodeId: id,
        node: row.name,
        text: `${actorLabel(actor)} removed the node ${row.name}${holders.length > 0 ? `, with the remaining slices of ${holders.join(', ')}` : ''}`,
        data: { by: actorLabel(actor) },
      });
      await this.audit.append(tx, actor, 'node.remove', `node/${row.name}`, null, {
        ...(holders.length > 0 ? { lost: holders } : {}),
      });
    });
  }
}

/** @throws DrvsError NotFound, also for a node that the transaction's actor may not see. */
export async function findNode(tx: Transaction, reference: string): Promise<NodeRow> {
  const row = await tx.node.findFirst({ where: byReference(reference), include: WITH_LEDGER });
  if (row) return row;
  throw new DrvsError('NotFound', msg`there is no node ${reference}`, { hint: 'See `drvs node list`.' });
}
