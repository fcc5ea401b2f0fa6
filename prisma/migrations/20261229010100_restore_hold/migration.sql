-- A restored database lacks what happened after its backup: it must not delete data, or open a DRVM, on its own word.

-- `generation`: every spec of the discarded history is at or below it.
CREATE TABLE "database_restore" (
  "generation" BIGINT PRIMARY KEY,
  "detected_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now(),
  "confirmed_at" TIMESTAMPTZ(3)
);

-- Nodes that have not reported since a restore. They may hold later owners and shares than the database.
CREATE TABLE "unreviewed_node" ("node_id" UUID PRIMARY KEY REFERENCES "node" ("id") ON DELETE CASCADE);

ALTER TABLE "lease" ADD COLUMN "is_held" BOOLEAN NOT NULL DEFAULT false;
ALTER TABLE "drvm_tombstone" ADD COLUMN "is_held" BOOLEAN NOT NULL DEFAULT false;

-- Records a restore and holds the leases and deletions, unless `seen`, a foreign spec generation, is from a known restore.
CREATE FUNCTION record_database_restore(seen BIGINT) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('drvs.database-restore'));
  IF EXISTS (SELECT FROM "database_restore" WHERE "generation" >= seen) THEN RETURN; END IF;
  UPDATE "lease" SET "is_held" = true;
  UPDATE "drvm_tombstone" SET "is_held" = true WHERE "node_id" IS NULL;
  INSERT INTO "event" ("kind", "text") VALUES ('database.restored',
    'the database was restored: leases, deletions and retention are on hold until `drvs recovery confirm`');
  PERFORM skip_spec_generations(coalesce(seen, 0));
  INSERT INTO "database_restore" ("generation") VALUES (nextval('"slice_spec_generation"'));
END $$;

-- Nodes are told when access is withdrawn or a lease is prolonged, so that a restore of an earlier state shows.
-- A container whose spec is older than `terms_generation` is updated even while it is stopped.
ALTER TABLE "slice" ADD COLUMN "terms_generation" BIGINT NOT NULL DEFAULT 0;
ALTER TABLE "user_group" ADD COLUMN "removals" INTEGER NOT NULL DEFAULT 0;

CREATE FUNCTION renew_terms(drvm UUID) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
  renewed BIGINT := nextval('"slice_spec_generation"');
BEGIN
  UPDATE "slice" SET "terms_generation" = renewed, "spec_generation" = nextval('"slice_spec_generation"')
    WHERE "drvm_id" = (SELECT d."id" FROM "drvm" d WHERE d."id" = renew_terms.drvm);
END $$;

CREATE FUNCTION terms_changed() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  IF TG_TABLE_NAME = 'drvm' THEN PERFORM renew_terms(OLD."id");
  ELSE PERFORM renew_terms(OLD."drvm_id");
  END IF;
  RETURN NULL;
END $$;
CREATE TRIGGER "owner_changed" AFTER UPDATE OF "is_private", "owner_id" ON "drvm" FOR EACH ROW
  WHEN (NEW."is_private" <> OLD."is_private" OR NEW."owner_id" IS DISTINCT FROM OLD."owner_id")
  EXECUTE FUNCTION terms_changed();
CREATE TRIGGER "share_withdrawn" AFTER UPDATE OR DELETE ON "drvm_share" FOR EACH ROW EXECUTE FUNCTION terms_changed();
CREATE TRIGGER "lease_removed" AFTER DELETE ON "lease" FOR EACH ROW EXECUTE FUNCTION terms_changed();
CREATE TRIGGER "lease_prolonged" AFTER UPDATE OF "ends_at", "keep_seconds" ON "lease" FOR EACH ROW
  WHEN (NEW."ends_at" > OLD."ends_at" OR NEW."keep_seconds" > OLD."keep_seconds") EXECUTE FUNCTION terms_changed();

CREATE FUNCTION group_members_removed() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE "user_group" SET "removals" = "removals" + 1 WHERE "id" IN (SELECT "group_id" FROM removed);
  PERFORM renew_terms("drvm_id") FROM "drvm_share" WHERE "group_id" IN (SELECT "group_id" FROM removed);
  RETURN NULL;
END $$;
CREATE TRIGGER "group_members_removed" AFTER DELETE ON "group_member" REFERENCING OLD TABLE AS removed
  FOR EACH STATEMENT EXECUTE FUNCTION group_members_removed();

-- The DRVMs whose owner and shares may be out of date. Only administrators reach their contents.
CREATE FUNCTION closed_drvms() RETURNS UUID[]
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  RETURN ARRAY(
    SELECT "drvm_id" FROM "quarantined_copy" WHERE "reason" IN ('newer', 'unknown')
    UNION SELECT "drvm_id" FROM "slice" WHERE "node_id" = ANY (ARRAY(SELECT "node_id" FROM "unreviewed_node")));
END $$;

-- The name of a DRVM that this person would see if it were not closed.
CREATE FUNCTION closed_drvm_name(reference TEXT) RETURNS TEXT
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  RETURN (SELECT d."name" FROM "drvm" d JOIN "tenant" t ON t."id" = d."tenant_id"
    WHERE d."id" = ANY ((SELECT closed_drvms())::uuid[]) AND d."tenant_id" = app_tenant()
      AND reference IN (d."id"::text, d."name", t."name" || '~' || d."name")
      AND (NOT d."is_private" OR d."id" IN (SELECT g."id" FROM app_grants() g))
    LIMIT 1);
END $$;

DO $$
DECLARE
  name TEXT;
  ids TEXT;
BEGIN
  FOR name, ids IN
    SELECT each, 'ARRAY["drvm_id"]' FROM unnest(ARRAY['slice', 'device_allocation', 'published_port', 'lease', 'energy_share',
      'telemetry_subject', 'usage_span', 'usage_measured', 'alert', 'waiting_request', 'backup']) AS each
    UNION ALL VALUES
      ('drvm', 'ARRAY["id"]'),
      ('drvm_affinity', 'ARRAY["drvm_id", "other_id"]'),
      ('event', '("drvm_ids" || "drvm_id")'),
      ('operation', '"drvm_ids"'),
      ('plan', '"drvm_ids"')
  LOOP
    EXECUTE format('CREATE POLICY "hide_closed" ON %I AS RESTRICTIVE TO drvs_app
      USING ((SELECT NOT app_is_member()) OR NOT %s && (SELECT closed_drvms()))', name, ids);
  END LOOP;
END $$;
