import type { RecoveryView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { credentialRepository } from '../../identity/auth/credential.repository.js';
import { userRepository } from '../../identity/auth/user.repository.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { unconfirmedRestore } from '../../platform/database/restore-detection.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { leaseRepository } from '../repositories/lease.repository.js';
import { releaseHeldDeletions } from '../repositories/tombstones.js';
import { quarantineRepository } from './quarantine.repository.js';

export const KEEP_CREDENTIALS =
  'Keep the API tokens and SSH keys that are on hold, including any that were revoked after the dump. By default they are revoked';
export const Confirmation = z.strictObject({
  keepCredentials: z.boolean().default(false).describe(KEEP_CREDENTIALS),
});
export type Confirmation = z.infer<typeof Confirmation>;

/** The hold that follows a restore of the database, and its end. */
@Injectable()
export class RecoveryService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  show(actor: Actor): Promise<RecoveryView> {
    requirePermission(actor, 'node:write');
    return viewOf(this.database.unrestricted);
  }

  /** Ends the hold. Leases that have ended get their whole keep period again. @returns what was on hold */
  confirm(actor: Actor, { keepCredentials }: Confirmation): Promise<RecoveryView> {
    requirePermission(actor, 'node:write');
    return this.database.system(async (tx) => {
      await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.database-restore'))`;
      const held = await viewOf(tx);
      if (held.restoredAt === null) return held;
      await tx.databaseRestore.updateMany({
        where: { confirmedAt: null },
        data: { confirmedAt: new Date() },
      });
      await leaseRepository.releaseHeld(tx);
      await releaseHeldDeletions(tx);
      await userRepository.releaseHeld(tx);
      await credentialRepository.releaseHeld(tx, keepCredentials);
      await quarantineRepository.markReviewed(tx);
      const by = actorLabel(actor);
      await recordEvent(tx, {
        kind: 'database.confirmed',
        text: `${by} confirmed the restored database: users can sign in, and leases, deletions and retention apply again`,
        data: { by },
      });
      await this.audit.append(tx, actor, 'recovery.confirm', 'cluster', null, {
        restoredAt: held.restoredAt,
        keepCredentials,
      });
      return held;
    });
  }
}

async function viewOf(tx: Transaction): Promise<RecoveryView> {
  const leases = await tx.$queryRaw<{ drvm: string; tenant: string; endsAt: Date; keepSeconds: number }[]>`
    SELECT d.name AS drvm, t.name AS tenant, l.ends_at AS "endsAt", l.keep_seconds AS "keepSeconds"
    FROM lease l JOIN drvm d ON d.id = l.drvm_id JOIN tenant t ON t.id = d.tenant_id
    WHERE l.is_held ORDER BY l.ends_at, d.name`;
  const deletions = await tx.$queryRaw<{ name: string }[]>`
    SELECT DISTINCT coalesce(q.name, q.drvm_id::text) AS name
    FROM quarantined_copy q JOIN drvm_tombstone t USING (drvm_id) WHERE t.is_held ORDER BY 1`;
  const nodes = await tx.$queryRaw<{ name: string }[]>`
    SELECT name FROM node JOIN unreviewed_node ON node_id = id ORDER BY name`;
  return {
    restoredAt: (await unconfirmedRestore(tx))?.toISOString() ?? null,
    leases: leases.map((lease) => ({ ...lease, endsAt: lease.endsAt.toISOString() })),
    deletions: deletions.map(({ name }) => name),
    silentNodes: nodes.map(({ name }) => name),
    users: await tx.user.count({ where: { isHeld: true, disabled: false } }),
    tokens: await tx.apiToken.count({ where: { isHeld: true, revokedAt: null } }),
    sshKeys: await tx.sshKey.count({ where: { isHeld: true } }),
  };
}
