import type { MailFailureView } from '@drvs/contracts';
import type { Transaction } from '../database/database.js';

/** Enough for the invitations of a large class. */
export const MAX_FAILURES = 500;
const SHOWN_DAYS = 7;

/** Whose mail is listed: that of a person, and the alerts and account links of a department. */
export interface MailScope {
  userId: string | null;
  tenantId: string | null;
}

/**
 * The mail whose last attempt has failed, newest first. A mail that was given up is left out once the same origin has
 * reached its recipient, and a test once a later test has passed.
 * @param scope null for all mail
 */
export async function mailFailures(tx: Transaction, scope: MailScope | null): Promise<MailFailureView[]> {
  const rows = await tx.$queryRaw<(Omit<MailFailureView, 'queuedAt'> & { queuedAt: Date })[]>`
    SELECT m.id::text, origin, origin_name AS name, array_to_string(recipients, ', ') AS recipient,
      state = 'pending' AS "isRetried", error, created_at AS "queuedAt"
    FROM mail_outbox m
    WHERE error IS NOT NULL AND created_at > now() - make_interval(days => ${SHOWN_DAYS}::int)
      AND (${scope === null} OR user_id = ${scope?.userId ?? null}::uuid
        OR tenant_id = ${scope?.tenantId ?? null}::uuid AND origin IN ('alert', 'invitation', 'reset'))
      AND (state = 'pending' OR NOT EXISTS (
        SELECT FROM mail_outbox later WHERE later.id > m.id AND later.state = 'sent' AND later.origin = m.origin
          AND (m.origin = 'test' OR later.user_id = m.user_id
            OR later.recipients = m.recipients AND later.origin_name = m.origin_name)))
    ORDER BY m.id DESC LIMIT ${MAX_FAILURES}`;
  return rows.map((row) => ({ ...row, queuedAt: row.queuedAt.toISOString() }));
}
