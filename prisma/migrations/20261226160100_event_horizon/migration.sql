-- Order events without transaction ids, which a restore invalidates and which all databases of a server share.
-- "written_by" and event_settled() stay for API processes of the previous release during a rolling upgrade.

CREATE FUNCTION event_last_id() RETURNS BIGINT LANGUAGE sql SECURITY DEFINER SET search_path FROM CURRENT AS $$
  SELECT last_value - (NOT is_called)::integer FROM "event_id_seq"
$$;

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

-- Every id up to this one is committed or will never be. Read the events in a later statement, whose snapshot is newer.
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

-- One row that records where and by which transaction it was stored. After a restore from a dump, that is untrue.
CREATE TABLE "restore_marker" (
  "table_oid" OID NOT NULL DEFAULT 'restore_marker'::regclass,
  "written_by" XID NOT NULL DEFAULT pg_current_xact_id()::xid
);
INSERT INTO "restore_marker" DEFAULT VALUES;
