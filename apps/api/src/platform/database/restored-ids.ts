import type pg from 'pg';

/** Outsiders remember these ids: as the cursor of an event stream, or to discard duplicate deliveries and mail. */
const SEQUENCES = ['event_id_seq', 'webhook_delivery_id_seq', 'mail_outbox_id_seq'];

/**
 * A dump winds sequences back, and ids issued since would be issued again. After a restore they continue from the
 * clock's milliseconds, which is also above the ids that followed an earlier restore of the same dump.
 */
export async function skipIdsAfterRestore(client: pg.Client): Promise<void> {
  await client.query(
    `WITH restored AS (
       UPDATE restore_marker SET table_oid = DEFAULT, written_by = DEFAULT
       WHERE table_oid <> tableoid OR written_by <> xmin RETURNING 1
     )
     SELECT setval(name, greatest(nextval(name), (extract(epoch FROM now()) * 1000)::bigint))
     FROM restored, unnest($1::regclass[]) AS name`,
    [SEQUENCES],
  );
}
