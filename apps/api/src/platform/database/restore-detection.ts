import type pg from 'pg';
import type { Transaction } from './database.js';

/** Outsiders remember these ids: as the cursor of an event stream, or to discard duplicate deliveries and mail. */
const SEQUENCES = ['event_id_seq', 'webhook_delivery_id_seq', 'mail_outbox_id_seq'];

/**
 * A dump winds sequences back, and ids issued since would be issued again. After a restore they continue from the
 * clock's milliseconds, which is also above the ids that followed an earlier restore of the same dump.
 */
const SKIP_IDS = `SELECT setval(name, greatest(nextval(name), (extract(epoch FROM now()) * 1000)::bigint))
  FROM unnest($1::regclass[]) AS name`;

const UNFINISHED = `state IN ('queued', 'running')`;

/**
 * The dump's unfinished operations ended long ago, and may have been cancelled. Those that erase or overwrite files end here,
 * without a rollback, which would erase what they made. Those that empty or power off nodes are cancelled in the usual way.
 */
const CANCEL_OPERATIONS = `
  UPDATE drvm SET state = 'stopped', wanted_state = 'stopped'
    WHERE id IN (SELECT drvm_id FROM operation WHERE ${UNFINISHED} AND kind = 'drvm.import');
  UPDATE drvm SET wanted_state = 'running' WHERE id IN (
    SELECT drvm_id FROM operation WHERE state = 'queued' AND kind = 'drvm.delete' AND params ->> 'wantedBefore' = 'running');
  DELETE FROM drvm_tombstone WHERE node_id IS NULL AND drvm_id IN (SELECT id FROM drvm);
  UPDATE operation SET state = 'cancelled', ended_at = now(),
      error = '{"code": "Cancelled", "message": "The control plane was restored from a backup"}'
    WHERE ${UNFINISHED} AND (kind LIKE 'backup.%' OR kind LIKE 'image.%' OR kind LIKE 'environment.%' OR params ? 'reset'
      OR kind IN ('drvm.delete', 'drvm.backup', 'drvm.restore', 'drvm.import'));
  UPDATE operation SET cancel_requested_at = coalesce(cancel_requested_at, now())
    WHERE ${UNFINISHED} AND kind IN ('plan.apply', 'node.power-off', 'node.maintain')`;

const IS_FROM_DUMP = 'table_oid <> tableoid OR written_by <> xmin';

/** Works before the migrations too. A database of 0.1.0 has no marker. */
export async function wasLoadedFromDump(client: pg.Client): Promise<boolean> {
  const { rows } = await client.query(`SELECT to_regclass('restore_marker') AS marker`);
  if (rows[0].marker === null) return false;
  return Boolean((await client.query(`SELECT 1 FROM restore_marker WHERE ${IS_FROM_DUMP}`)).rowCount);
}

/** Makes a database that was loaded from a dump safe to run. It is called before the API does anything else. */
export async function adjustAfterRestore(client: pg.Client): Promise<void> {
  await client.query('BEGIN');
  const { rowCount } = await client.query(
    `UPDATE restore_marker SET table_oid = DEFAULT, written_by = DEFAULT WHERE ${IS_FROM_DUMP}`,
  );
  if (rowCount) {
    await client.query(SKIP_IDS, [SEQUENCES]);
    await client.query(CANCEL_OPERATIONS);
    await client.query('INSERT INTO unreviewed_node SELECT id FROM node ON CONFLICT DO NOTHING');
    await client.query('SELECT record_database_restore(NULL)');
  }
  await client.query('COMMIT');
}

/** When the restore was detected that the operator has yet to confirm, or null. Until then, retention deletes nothing. */
export async function unconfirmedRestore(tx: Pick<Transaction, 'databaseRestore'>): Promise<Date | null> {
  const restore = await tx.databaseRestore.findFirst({
    where: { confirmedAt: null },
    orderBy: { generation: 'desc' },
  });
  return restore?.detectedAt ?? null;
}
