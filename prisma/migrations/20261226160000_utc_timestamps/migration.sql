-- Sessions now run in UTC: correct the timestamps that Prisma stored through sessions in another time zone.
-- It sent UTC without an offset, which the server read as local time. Uncorrected, a lease or token would end hours off.
-- Timestamps that the database or the pg driver wrote (audit, usage, telemetry) were right and stay.

CREATE FUNCTION uuid_created(id UUID) RETURNS TIMESTAMPTZ LANGUAGE sql IMMUTABLE AS $$
  SELECT to_timestamp(('x' || left(replace(id::text, '-', ''), 12))::bit(48)::bigint / 1000.0)
  WHERE substr(id::text, 15, 1) = '7'
$$;

-- By how much a row's timestamp lags the time in its UUID. Offsets from UTC are multiples of 15 minutes.
CREATE FUNCTION stored_offset(id UUID, stored TIMESTAMPTZ) RETURNS INTEGER LANGUAGE sql IMMUTABLE AS $$
  SELECT (round(extract(epoch FROM uuid_created(id) - stored) / 900) * 900)::integer
$$;

DO $$
DECLARE
  site_zone TEXT := (SELECT reset_val FROM pg_settings WHERE name = 'TimeZone');
  sample RECORD;
  target RECORD;
  -- SQL for the corrected value of the column %I.
  corrected TEXT;
  hourly TEXT;
BEGIN
  -- The data decides, since it may come from a dump of a server in another zone.
  SELECT "created_at", stored_offset("id", "created_at") AS seconds INTO sample FROM (
    SELECT "id", "created_at" FROM "app_user" UNION ALL SELECT "id", "created_at" FROM "tenant"
    UNION ALL SELECT "id", "created_at" FROM "node" UNION ALL SELECT "id", "created_at" FROM "plan"
  ) AS written_by_prisma
  WHERE abs(stored_offset("id", "created_at")) <= 14 * 3600 ORDER BY "id" DESC LIMIT 1;
  IF NOT FOUND THEN RETURN; END IF;

  IF site_zone !~ '^(Etc/)?(UTC|GMT)$' AND sample.seconds
    = extract(epoch FROM (sample."created_at" AT TIME ZONE site_zone) - (sample."created_at" AT TIME ZONE 'UTC')) THEN
    corrected := format('(%%I AT TIME ZONE %L) AT TIME ZONE ''UTC''', site_zone);
  ELSIF sample.seconds <> 0 THEN
    corrected := format('%%I + make_interval(secs => %s)', sample.seconds);
  ELSE
    RETURN;
  END IF;

  FOR target IN SELECT * FROM (VALUES
    ('tenant', 'created_at', 'true'),
    ('app_user', 'created_at', 'true'),
    ('session', 'created_at expires_at view_until', 'true'),
    ('api_token', 'created_at expires_at revoked_at last_used_at', 'true'),
    ('enrolment_token', 'created_at expires_at used_at', 'true'),
    ('console_ticket', 'expires_at', 'true'),
    ('node', 'created_at checked_at', 'true'),
    ('cluster_authority', 'led_at', 'true'),
    ('cluster_member', 'known_at', 'true'),
    -- The function ledger_create also inserts into these three tables.
    ('drvm', 'created_at', 'stored_offset(id, created_at) <> 0'),
    ('operation', 'created_at deadline_at', 'stored_offset(id, created_at) <> 0'),
    ('event', 'at', 'kind <> ''drvm.create'' OR stored_offset(drvm_id, at) <> 0'),
    ('operation', 'started_at ended_at cancel_requested_at', 'true'),
    ('operation_step', 'started_at ended_at', 'true'),
    ('slice_change', 'created_at ended_at', 'true'),
    ('plan', 'created_at applied_at', 'true'),
    ('departure', 'left_at', 'true'),
    ('schedule', 'created_at next_due_at last_due_at last_run_at', 'true'),
    ('idempotency_key', 'created_at', 'true'),
    ('node_power', 'since looked_at inventory_at watts_at', 'true'),
    ('node_failure', 'since looked_at', 'true'),
    ('device_allocation', 'created_at', 'true'),
    ('candidate', 'created_at expires_at', 'true'),
    ('waiting_request', 'created_at not_before next_look_at hold_until ended_at', 'true'),
    ('lease', 'starts_at ends_at idle_since idle_acted_at ended_at', 'true'),
    ('quota_request', 'created_at decided_at', 'true'),
    ('template', 'created_at', 'true'),
    ('webhook', 'created_at retry_at', 'true'),
    ('alert_rule', 'created_at', 'true'),
    ('alert', 'since fired_at resolved_at silenced_until', 'true')
  ) AS targets (name, columns, condition) LOOP
    EXECUTE format('UPDATE %I SET %s WHERE %s', target.name, (
      SELECT string_agg(format('%I = ', c) || format(corrected, c), ', ') FROM string_to_table(target.columns, ' ') AS c
    ), target.condition);
  END LOOP;

  -- The hour is part of these tables' keys: updated in place, a row would collide with one that has not moved yet.
  FOREACH hourly IN ARRAY ARRAY['energy_hour', 'energy_share', 'demand_hour'] LOOP
    EXECUTE format('CREATE TABLE "shifted_hours" AS TABLE %1$I', hourly);
    EXECUTE format('UPDATE "shifted_hours" SET "hour" = %2$s; DELETE FROM %1$I;
      INSERT INTO %1$I TABLE "shifted_hours" ON CONFLICT DO NOTHING; DROP TABLE "shifted_hours"', hourly, format(corrected, 'hour'));
  END LOOP;

  -- Written both ways. A value in the future would hide a dead node or make heartbeats look stale.
  UPDATE "node" SET "last_seen_at" = now() WHERE "last_seen_at" > now();
  UPDATE "slice" SET "reported_at" = least("reported_at", now()), "held_since" = least("held_since", now());
END $$;

DROP FUNCTION stored_offset, uuid_created;
