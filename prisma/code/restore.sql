-- A restored database lacks what happened after its backup. These functions keep it from deleting data, or from
-- granting access to a DRVM, on outdated rows.

-- Records a restore and holds the leases and deletions, unless `seen`, a foreign spec generation, is from a known restore.
CREATE FUNCTION record_database_restore(seen BIGINT) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('drvs.database-restore'));
  IF EXISTS (SELECT FROM "database_restore" WHERE "generation" >= seen) THEN RETURN; END IF;
  UPDATE "lease" SET "is_held" = true;
  UPDATE "drvm_tombstone" SET "is_held" = true WHERE "node_id" IS NULL;
  PERFORM hold_credentials();
  INSERT INTO "event" ("kind", "text") VALUES ('database.restored',
    'the database was restored: sign-ins, tokens, SSH keys, leases, deletions and retention are on hold until `drvs recovery confirm`');
  PERFORM skip_spec_generations(coalesce(seen, 0));
  INSERT INTO "database_restore" ("generation") VALUES (nextval('"slice_spec_generation"'));
END $$;

-- Any credential of a restored database may have been withdrawn since. The operator keeps the newest token that was
-- issued on the API's host, by the first start or by the restore program.
CREATE FUNCTION hold_credentials() RETURNS void LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE "app_user" SET "is_held" = true;
  UPDATE "ssh_key" SET "is_held" = true;
  UPDATE "api_token" SET "is_held" = true WHERE "revoked_at" IS NULL AND "id" IS DISTINCT FROM (
    SELECT t."id" FROM "api_token" t
    WHERE t."is_bootstrap" OR t."name" = 'restore' AND t."created_by_id" IS NULL AND t."parent_id" IS NULL
    ORDER BY t."created_at" DESC LIMIT 1);
  UPDATE "account_link" SET "revoked_at" = now() WHERE "used_at" IS NULL AND "revoked_at" IS NULL;
  DELETE FROM "enrolment_token" WHERE "used_at" IS NULL;
  DELETE FROM "application_session";
  DELETE FROM "session";
END $$;

-- Advances the sequence to the clock in microseconds, which it never overtakes by counting, and at least to `seen`. A
-- node that holds a skipped generation got it from a history that a restore discarded.
CREATE FUNCTION skip_spec_generations(seen BIGINT) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
  gap_first BIGINT;
  gap_last BIGINT;
BEGIN
  -- Changes nothing, but blocks nextval() in other sessions until the gap is recorded.
  ALTER SEQUENCE "slice_spec_generation" INCREMENT BY 1;
  gap_first := nextval('"slice_spec_generation"');
  gap_last := greatest(gap_first, seen, (extract(epoch FROM clock_timestamp()) * 1000000)::BIGINT);
  PERFORM setval('"slice_spec_generation"', gap_last);
  INSERT INTO "spec_generation_gap" ("first", "last") VALUES (gap_first, gap_last);
END $$;

-- Gives a DRVM's slices a new spec generation that their nodes receive even while the containers are stopped.
CREATE FUNCTION renew_terms(drvm UUID) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
  renewed BIGINT := nextval('"slice_spec_generation"');
BEGIN
  UPDATE "slice" SET "terms_generation" = renewed, "spec_generation" = nextval('"slice_spec_generation"')
    WHERE "drvm_id" = (SELECT d."id" FROM "drvm" d WHERE d."id" = renew_terms.drvm);
END $$;

-- Nodes get a new spec when access is withdrawn or a lease is extended, so that a restore of an earlier state is
-- detected.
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

-- Removing a group's member withdraws access to the DRVMs that are shared with the group.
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
      AND (NOT (d."is_private" OR app_is_restricted()) OR d."id" IN (SELECT g."id" FROM app_grants() g))
    LIMIT 1);
END $$;

-- When the nodes are lost too, only a DRVM's later backups know that it became private, or changed hands, after the dump.
-- The owner is set when the catalog finds such a backup, and so before its files can be restored.
CREATE FUNCTION backups_name_owners() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  WITH later AS (
    SELECT d."id", u."id" AS "owner_id", u."name" AS "owner", t."name" AS "tenant"
    FROM added b JOIN "drvm" d ON d."id" = b."drvm_id" JOIN "tenant" t ON t."id" = d."tenant_id"
      LEFT JOIN "app_user" u ON u."id"::text = b."manifest" #>> '{drvm,ownerId}' AND u."tenant_id" = d."tenant_id",
      LATERAL (SELECT (b."manifest" ->> 'createdAt')::timestamptz) AS made ("at")
    WHERE b."manifest" -> 'drvm' ? 'ownerId' AND NOT b."is_foreign"
      AND (NOT d."is_private" OR d."owner_id" IS DISTINCT FROM u."id")
      AND EXISTS (SELECT FROM "database_restore" r WHERE r."detected_at" > made."at" AND r."generation" > d."adopted_generation")
      AND NOT EXISTS (SELECT FROM "backup" o WHERE o."drvm_id" = d."id" AND (o."manifest" ->> 'createdAt')::timestamptz > made."at")
      AND NOT EXISTS (SELECT FROM "event" e
        WHERE e."drvm_id" = d."id" AND e."kind" IN ('drvm.opened', 'drvm.owner-changed') AND e."at" > made."at")
  ), changed AS (
    UPDATE "drvm" d SET "is_private" = true, "owner_id" = later."owner_id", "generation" = d."generation" + 1
    FROM later WHERE d."id" = later."id" RETURNING d."id", d."name", d."tenant_id", later."tenant", coalesce(later."owner", 'nobody') AS "owner"
  )
  INSERT INTO "event" ("kind", "tenant_id", "tenant", "drvm_id", "drvm", "text", "data")
    SELECT 'drvm.owner-changed', "tenant_id", "tenant", "id", "name",
      format('%s is private and belongs to %s, as its newest backup says', "name", "owner"),
      jsonb_build_object('by', 'system', 'owner', "owner")
    FROM changed;
  RETURN NULL;
END $$;

CREATE TRIGGER "backups_name_owners" AFTER INSERT ON "backup" REFERENCING NEW TABLE AS added
  FOR EACH STATEMENT EXECUTE FUNCTION backups_name_owners();
