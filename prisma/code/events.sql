-- Delivery of events and of the progress of operations.

-- These three functions wake the API processes, which listen in `LedgerSession`.
CREATE FUNCTION announce_event() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_notify('drvs_event', NEW."id"::text);
  RETURN NULL;
END $$;

CREATE TRIGGER "event_announced" AFTER INSERT ON "event" FOR EACH ROW EXECUTE FUNCTION announce_event();

CREATE FUNCTION announce_operation() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_notify('drvs_operation', NEW."id"::text);
  RETURN NULL;
END $$;

CREATE TRIGGER "operation_announced" AFTER INSERT OR UPDATE ON "operation"
  FOR EACH ROW EXECUTE FUNCTION announce_operation();

CREATE FUNCTION announce_operation_step() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_notify('drvs_operation', NEW."operation_id"::text);
  RETURN NULL;
END $$;

CREATE TRIGGER "operation_step_announced" AFTER UPDATE ON "operation_step"
  FOR EACH ROW EXECUTE FUNCTION announce_operation_step();

-- Queues a delivery for each webhook that matches the event, in the event's own transaction.
CREATE FUNCTION event_to_webhooks() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO "webhook_delivery" ("webhook_id", "tenant_id", "event_id", "kind", "event")
  SELECT w."id", w."tenant_id", NEW."id", NEW."kind", jsonb_build_object(
    'id', NEW."id"::text, 'at', to_char(NEW."at" AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'), 'kind', NEW."kind",
    'tenant', NEW."tenant", 'drvm', NEW."drvm", 'node', NEW."node", 'text', NEW."text", 'data', NEW."data")
  FROM "webhook" w
  WHERE w."enabled" AND (w."tenant_id" IS NULL OR w."tenant_id" = NEW."tenant_id")
    AND EXISTS (
      SELECT FROM unnest(w."events") AS pattern
      WHERE pattern = NEW."kind" OR (right(pattern, 1) = '*' AND starts_with(NEW."kind", left(pattern, -1)))
    );
  RETURN NULL;
END $$;

CREATE TRIGGER "event_to_webhooks" AFTER INSERT ON "event" FOR EACH ROW EXECUTE FUNCTION event_to_webhooks();

-- Every event id up to the result is committed or will never be. Read the events in a later statement, whose snapshot
-- is newer. Transaction ids cannot serve here: a restore invalidates them, and all databases of a server share them.
CREATE FUNCTION event_horizon() RETURNS BIGINT LANGUAGE plpgsql AS $$
DECLARE
  -- Before the locks: whoever drew one of these ids has its lock by now.
  drawn BIGINT := event_last_id();
BEGIN
  RETURN least(drawn, (
    SELECT min(((classid::bigint & 65535) << 32) | objid::bigint) FROM pg_locks
    WHERE locktype = 'advisory' AND objsubid = 1 AND classid::bigint >> 16 = 17750
      AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
  ));
END $$;

-- Before it draws its first event id, a transaction publishes the last id drawn so far, as the key of a shared advisory
-- lock: 16 bits of tag (17750, "EV") and 48 of id. The lock blocks nobody and ends with the transaction.
CREATE FUNCTION event_writer_begins() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('drvs.writes_events', true) IS DISTINCT FROM 'on' THEN
    PERFORM pg_advisory_xact_lock_shared((17750::bigint << 48) | event_last_id());
    PERFORM set_config('drvs.writes_events', 'on', true);
  END IF;
  RETURN NULL;
END $$;

CREATE TRIGGER "event_writer_begins" BEFORE INSERT ON "event" FOR EACH STATEMENT EXECUTE FUNCTION event_writer_begins();

-- The last event id that any transaction has drawn.
CREATE FUNCTION event_last_id() RETURNS BIGINT LANGUAGE sql SECURITY DEFINER SET search_path FROM CURRENT AS $$
  SELECT last_value - (NOT is_called)::integer FROM "event_id_seq"
$$;

-- Kept for API processes of a release without `event_horizon`, during a rolling upgrade.
CREATE FUNCTION event_settled() RETURNS XID8 LANGUAGE sql STABLE AS $$
  SELECT pg_snapshot_xmin(pg_current_snapshot())
$$;
