import { mkdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import { type ArchivedAuditEntry, type AuditArchiveView, DrvsError, msg } from '@drvs/contracts';
import { syncPathAsync, writeDurablyAsync } from '@drvs/drvmm-core/storage';
import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../access/actor.js';
import { requirePermission } from '../access/permissions.js';
import { CONFIG, type Config } from '../config/config.js';
import { Database, type Transaction } from '../database/database.js';
import { AuditService } from './audit.service.js';

/** One file is one transaction, so it stays small. */
const MAX_FILE_ENTRIES = 20_000;
const MAX_FILE_BYTES = 32 * 1024 * 1024;
/** Entries written by release 0.1.0 can hold a megabyte each. */
const ENTRIES_PER_QUERY = 100;

export const ArchiveRequest = z.strictObject({ before: z.iso.datetime({ offset: true }) });

type Link = Pick<ArchivedAuditEntry, 'id' | 'hash'>;

/** Moves the oldest audit entries to files on the API's host. No API call can destroy an entry. */
@Injectable()
export class AuditArchive {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  /** Writes one file. @throws DrvsError StateConflict when the chain is broken or the file cannot be written */
  async create(actor: Actor, { before }: z.infer<typeof ArchiveRequest>): Promise<AuditArchiveView> {
    requirePermission(actor, 'audit:archive');
    const host = hostname();
    return this.database.system(async (tx) => {
      await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.audit-archive'), 0)`;
      const [checkpoint] = await tx.$queryRaw<[Link]>`
        SELECT last_id::text AS id, last_hash AS hash FROM audit_checkpoint()`;
      const lines: string[] = [];
      let last = checkpoint;
      let bytes = 0;
      let hasMore = false;
      for await (const entry of verifiedEntries(tx, checkpoint, Date.parse(before))) {
        hasMore = lines.length >= MAX_FILE_ENTRIES || bytes >= MAX_FILE_BYTES;
        if (hasMore) break;
        const line = `${JSON.stringify(entry)}\n`;
        lines.push(line);
        bytes += Buffer.byteLength(line);
        last = entry;
      }
      const archive = { entries: lines.length, lastId: last.id, lastHash: last.hash, host };
      if (lines.length === 0) return { ...archive, file: null, hasMore };
      // With the hash: a restored database numbers other entries alike, and must not replace this file.
      const name = `audit-${BigInt(checkpoint.id) + 1n}-${last.id}-${last.hash.slice(0, 12)}.jsonl`;
      const file = join(this.config.dataFolder, 'audit-archive', name);
      await writeArchive(file, lines.join('')).catch((cause: Error) => {
        throw new DrvsError(
          'StateConflict',
          msg`the archive cannot be written on ${host}: ${cause.message}`,
          {
            hint: msg`No entry was removed. Check the free space and permissions of ${dirname(file)}.`,
            cause,
          },
        );
      });
      await this.audit.append(tx, actor, 'audit.archive', 'audit', null, { ...archive, file });
      await tx.auditEntry.deleteMany({ where: { id: { lte: BigInt(last.id) } } });
      return { ...archive, file, hasMore };
    });
  }
}

/** The entries that follow `last`, up to the first one that is too new. */
async function* verifiedEntries(
  tx: Transaction,
  last: Link,
  beforeMs: number,
): AsyncGenerator<ArchivedAuditEntry> {
  for (;;) {
    const rows = await tx.$queryRaw<(ArchivedAuditEntry & { computed: string })[]>`
      SELECT id::text, to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') AS at, actor, action, object,
        tenant_id::text AS "tenantId", tenant, details::text, previous_hash AS "previousHash", hash,
        audit_hash(previous_hash, id, at, actor, action, object, tenant_id, tenant, details) AS computed
      FROM (SELECT * FROM audit_entry WHERE id > ${BigInt(last.id)} ORDER BY id LIMIT ${ENTRIES_PER_QUERY}) e
      ORDER BY e.id`;
    for (const { computed, ...entry } of rows) {
      if (Date.parse(entry.at) >= beforeMs) return;
      if (entry.previousHash !== last.hash || entry.hash !== computed) {
        throw new DrvsError('StateConflict', msg`the audit chain is broken at entry ${entry.id}`, {
          hint: 'Nothing was archived. Compare that entry and the one before it with a backup.',
        });
      }
      yield entry;
      last = entry;
    }
    if (rows.length < ENTRIES_PER_QUERY) return;
  }
}

async function writeArchive(file: string, text: string): Promise<void> {
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeDurablyAsync(file, text);
  await syncPathAsync(dirname(dirname(file)));
}
