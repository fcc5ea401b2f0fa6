import { type AuditVerification, type AuditView, DrvsError, type Page } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { z } from 'zod';
import type { AuditEntry } from '../../gen/client.js';
import { type Actor, actorLabel } from '../access/actor.js';
import { requirePermission } from '../access/permissions.js';
import { Database, type Transaction } from '../database/database.js';
import { keyset, PageQuery } from '../http/paging.js';
import { auditDetails, storableText, type ViaToken } from './audit-details.js';

const MAX_OBJECT_LENGTH = 512;
const MAX_ID = 2n ** 63n - 1n;
const APPEND = { name: 'audit-append', text: 'SELECT audit_append($1, $2, $3, $4::uuid, $5::jsonb)' };
const DIGITS = z.string().regex(/^\d{1,18}$/);

export const AuditFilter = z.object({
  search: z
    .string()
    .max(200)
    .optional()
    .describe(
      'Only entries with all these words in their UTC date, actor, action, object, department or details',
    ),
});
export const AuditQuery = PageQuery.extend(AuditFilter.shape);
export type AuditQuery = z.infer<typeof AuditQuery>;

/** Who did what: a chain of hashes made by the database itself. */
@Injectable()
export class AuditService {
  readonly #logger = new Logger('Audit');

  constructor(private readonly database: Database) {}

  /**
   * Adds an entry in the caller's transaction: it stands if and only if the change stands. It takes the chain's lock
   * until the end of the transaction, so it should be the last thing in it.
   */
  async append(
    tx: Transaction,
    actor: Actor,
    action: string,
    object: string,
    tenantId: string | null,
    details: object,
  ): Promise<void> {
    await tx.$queryRawUnsafe(APPEND.text, ...valuesOf(actor, action, object, tenantId, details));
  }

  /** Adds an entry by itself. It is on disk when this resolves. */
  async record(
    actor: Actor,
    action: string,
    object: string,
    tenantId: string | null,
    details: object,
  ): Promise<void> {
    await this.database.systemChange(APPEND, valuesOf(actor, action, object, tenantId, details));
  }

  /**
   * Audits an action outside the database, which no transaction can roll back. `ACTION.requested` is on disk before
   * `act` runs; `ACTION` or `ACTION.failed` follows.
   * @param outcome what the result adds to the details
   */
  async around<T>(
    actor: Actor,
    action: string,
    { subject: object, tenantId }: { subject: string; tenantId: string | null },
    details: object,
    act: () => Promise<T>,
    outcome: (result: T) => object = () => ({}),
  ): Promise<T> {
    await this.record(actor, `${action}.requested`, object, tenantId, details);
    // The caller must learn what really happened, or it would repeat an action that succeeded.
    const conclude = (name: string, more: object): Promise<void> =>
      this.record(actor, name, object, tenantId, { ...details, ...more }).catch((error: unknown) =>
        this.#logger.error(`${name} of ${object} was not recorded: ${DrvsError.from(error).message}`),
      );
    const result = await act().catch(async (error: unknown) => {
      await conclude(`${action}.failed`, { error: DrvsError.from(error).code });
      throw error;
    });
    await conclude(action, outcome(result));
    return result;
  }

  /** The newest first. */
  async list(actor: Actor, query: AuditQuery): Promise<Page<AuditView>> {
    requirePermission(actor, 'audit:read');
    const page = keyset(query, 'id', 'desc', DIGITS.transform(BigInt));
    const words = query.search?.match(/\S+/g);
    const rows = await this.database.as(actor, async (tx) => {
      const where = words
        ? { id: { in: await idsWith(tx, words, page.where.id?.lt, page.args.take) } }
        : page.where;
      return tx.auditEntry.findMany({ ...page.args, where });
    });
    return page.of(rows, viewOf);
  }

  /** Computes every hash again, in the database. A tenant's administrator may ask too: the result names nobody. */
  async verify(actor: Actor): Promise<AuditVerification> {
    requirePermission(actor, 'audit:read');
    const [row] = await this.database.unrestricted.$queryRaw<
      { entries: bigint; head: string | null; broken: bigint | null; archived: bigint; anchor: string }[]
    >`
      WITH anchor AS (SELECT * FROM audit_checkpoint()), chain AS (
        SELECT id, hash, previous_hash,
          last_id + row_number() OVER (ORDER BY id) AS place,
          lag(hash, 1, last_hash) OVER (ORDER BY id) AS before,
          audit_hash(previous_hash, id, at, actor, action, object, tenant_id, tenant, details) AS computed
        FROM audit_entry, anchor
      )
      SELECT count(*) AS entries, (SELECT last_id FROM anchor) AS archived, (SELECT last_hash FROM anchor) AS anchor,
        (SELECT hash FROM chain ORDER BY id DESC LIMIT 1) AS head,
        min(id) FILTER (WHERE id <> place OR previous_hash <> before OR hash <> computed) AS broken
      FROM chain`;
    const broken = row?.broken ?? null;
    return {
      intact: broken === null,
      entries: Number(row?.entries ?? 0),
      headHash: row?.head ?? null,
      firstBroken: broken === null ? null : String(broken),
      archived: Number(row?.archived ?? 0),
      archivedHash: row?.archived ? row.anchor : null,
    };
  }
}

/** The newest entries before an id that contain all the words, in any case. */
async function idsWith(
  tx: Transaction,
  words: string[],
  before: bigint | undefined,
  limit: number,
): Promise<bigint[]> {
  const patterns = words.map((word) => `%${word.replace(/[\\%_]/g, '\\$&')}%`);
  const rows = await tx.$queryRaw<{ id: bigint }[]>`
    SELECT id FROM audit_entry
    WHERE id < ${before ?? MAX_ID}::bigint
      AND concat_ws(' ', to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD'), actor, action, object, tenant, details::text)
        ILIKE ALL (${patterns}::text[])
    ORDER BY id DESC LIMIT ${limit}`;
  return rows.map(({ id }) => id);
}

function valuesOf(
  actor: Actor,
  action: string,
  object: string,
  tenantId: string | null,
  details: object,
): unknown[] {
  const stored = JSON.stringify(auditDetails(actor, details));
  return [actorLabel(actor), action, storableText(object, MAX_OBJECT_LENGTH), tenantId, stored];
}

function viewOf(row: AuditEntry): AuditView {
  const { id, at, actor, action, object, tenant, hash } = row;
  const { viaToken, ...details } = row.details as { viaToken?: ViaToken };
  const token = { tokenId: viaToken?.id ?? null, tokenOwner: viaToken?.owner ?? null };
  return { id: String(id), at: at.toISOString(), actor, ...token, action, object, tenant, details, hash };
}
