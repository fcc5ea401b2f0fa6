-- Old audit entries may move to archive files. An `audit.archive` entry, itself in the chain, records the last one moved.
CREATE INDEX "audit_entry_archives" ON "audit_entry" ("id") WHERE "action" = 'audit.archive';

-- The entry that the chain in the database continues from: entry 0 while nothing is archived.
CREATE FUNCTION audit_checkpoint(OUT last_id BIGINT, OUT last_hash TEXT)
LANGUAGE sql STABLE SET search_path FROM CURRENT AS $$
  SELECT coalesce((details ->> 'lastId')::bigint, 0), coalesce(details ->> 'lastHash', repeat('0', 64))
  FROM (SELECT (SELECT "details" FROM "audit_entry" WHERE "action" = 'audit.archive' ORDER BY "id" DESC LIMIT 1)) latest (details)
$$;

CREATE FUNCTION audit_refuse_unarchived() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  IF (SELECT max("id") FROM removed) > (SELECT last_id FROM audit_checkpoint()) THEN
    RAISE EXCEPTION 'audit entries are neither changed nor removed, unless archived' USING ERRCODE = 'DR003';
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER "audit_entry_kept" ON "audit_entry";
CREATE TRIGGER "audit_entry_kept" BEFORE UPDATE ON "audit_entry"
  FOR EACH ROW EXECUTE FUNCTION audit_refuse_change();
CREATE TRIGGER "audit_entry_archived_first" AFTER DELETE ON "audit_entry" REFERENCING OLD TABLE AS removed
  FOR EACH STATEMENT EXECUTE FUNCTION audit_refuse_unarchived();
