-- The audit log: an append-only hash chain.

-- Appends an entry and returns its id. Call it last in a transaction, because its lock serializes all audited changes.
CREATE FUNCTION audit_append(
  entry_actor TEXT, entry_action TEXT, entry_object TEXT, entry_tenant UUID, entry_details JSONB
) RETURNS BIGINT LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  last_id BIGINT;
  last_hash TEXT;
  tenant_name TEXT;
  moment TIMESTAMPTZ;
BEGIN
  -- Held to the end of the transaction: entries are numbered in the order in which they become true.
  PERFORM pg_advisory_xact_lock(hashtext('drvs.audit'), hashtext(current_schema()));
  SELECT "id", "hash" INTO last_id, last_hash FROM "audit_entry" ORDER BY "id" DESC LIMIT 1;
  last_id := coalesce(last_id, 0) + 1;
  last_hash := coalesce(last_hash, repeat('0', 64));
  SELECT "name" INTO tenant_name FROM "tenant" WHERE "id" = entry_tenant;
  moment := clock_timestamp();
  INSERT INTO "audit_entry" VALUES (
    last_id, moment, entry_actor, entry_action, entry_object, entry_tenant, tenant_name, entry_details, last_hash,
    audit_hash(last_hash, last_id, moment, entry_actor, entry_action, entry_object, entry_tenant, tenant_name, entry_details)
  );
  RETURN last_id;
END $$;

-- SHA-256 of the previous hash and of every field, each preceded by its length.
CREATE FUNCTION audit_hash(
  previous_hash TEXT, id BIGINT, at TIMESTAMPTZ, actor TEXT, action TEXT, object TEXT, tenant_id UUID, tenant TEXT, details JSONB
) RETURNS TEXT LANGUAGE sql IMMUTABLE AS $$
  SELECT encode(sha256(convert_to(string_agg(octet_length(part) || ':' || part, '' ORDER BY position), 'UTF8')), 'hex')
  FROM unnest(ARRAY[
    previous_hash, id::text, (extract(epoch FROM at) * 1000000)::bigint::text, actor, action, object,
    coalesce(tenant_id::text, ''), coalesce(tenant, ''), details::text
  ]) WITH ORDINALITY AS parts (part, position)
$$;

-- The entry that the chain in the database continues from: entry 0 while nothing is archived.
CREATE FUNCTION audit_checkpoint(OUT last_id BIGINT, OUT last_hash TEXT)
LANGUAGE sql STABLE SET search_path FROM CURRENT AS $$
  SELECT coalesce((details ->> 'lastId')::bigint, 0), coalesce(details ->> 'lastHash', repeat('0', 64))
  FROM (SELECT (SELECT "details" FROM "audit_entry" WHERE "action" = 'audit.archive' ORDER BY "id" DESC LIMIT 1)) latest (details)
$$;

CREATE FUNCTION audit_refuse_change() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  RAISE EXCEPTION 'audit entries are neither changed nor removed' USING ERRCODE = 'DR003';
END $$;

CREATE TRIGGER "audit_entry_not_emptied" BEFORE TRUNCATE ON "audit_entry"
  FOR EACH STATEMENT EXECUTE FUNCTION audit_refuse_change();
CREATE TRIGGER "audit_entry_kept" BEFORE UPDATE ON "audit_entry"
  FOR EACH ROW EXECUTE FUNCTION audit_refuse_change();

-- Entries may be deleted only up to the last archived one.
CREATE FUNCTION audit_refuse_unarchived() RETURNS trigger LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  IF (SELECT max("id") FROM removed) > (SELECT last_id FROM audit_checkpoint()) THEN
    RAISE EXCEPTION 'audit entries are neither changed nor removed, unless archived' USING ERRCODE = 'DR003';
  END IF;
  RETURN NULL;
END $$;

CREATE TRIGGER "audit_entry_archived_first" AFTER DELETE ON "audit_entry" REFERENCING OLD TABLE AS removed
  FOR EACH STATEMENT EXECUTE FUNCTION audit_refuse_unarchived();
