-- Former teammates, limited tokens and restored credentials lose the rights that they had kept.
-- Generated from prisma/code by `npm run migration`.

SET LOCAL check_function_bodies = off;

CREATE OR REPLACE FUNCTION grants_of(person UUID) RETURNS TABLE ("id" UUID, "access" TEXT) LANGUAGE sql STABLE AS $$
  SELECT p."drvm_id", 'owner' FROM "private_drvm" p WHERE p."owner_id" = person
  UNION ALL SELECT s."drvm_id", s."access" FROM "drvm_share" s WHERE s."user_id" = person
  UNION ALL SELECT s."drvm_id", s."access" FROM "group_member" m JOIN "drvm_share" s USING ("group_id")
    WHERE m."user_id" = person
      AND NOT EXISTS (SELECT FROM "former_teammate" f WHERE f."user_id" = person AND f."drvm_id" = s."drvm_id")
  UNION ALL SELECT s."drvm_id", CASE t."role" WHEN 'teacher' THEN 'use' ELSE 'view' END
    FROM "course_staff" t JOIN "course_seat" s USING ("course_id") WHERE t."user_id" = person AND s."drvm_id" IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION limited_token_used() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO "limited_use" ("drvm_id", "user_id", "access", "is_site")
    SELECT d."id", u."id", NEW."access", d."request" ->> 'accounts' IS NOT DISTINCT FROM 'site'
    FROM "drvm" d, "app_user" u
    WHERE d."id" = NEW."drvm_id" AND u."id" = NEW."created_by_id"
      -- With personal accounts, a token that was made for another role or department has an account of its own.
      AND (u."role" = NEW."role" AND u."tenant_id" = NEW."tenant_id" OR coalesce(d."request" ->> 'accounts', 'shared') = 'shared')
    ON CONFLICT DO NOTHING;
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION is_account_exposed(drvm UUID, person TEXT) RETURNS BOOLEAN
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  accounts TEXT := (SELECT coalesce(d."request" ->> 'accounts', 'shared') FROM "drvm" d WHERE d."id" = is_account_exposed.drvm);
BEGIN
  RETURN EXISTS (SELECT FROM "limited_use" l
      WHERE l."drvm_id" = drvm AND l."access" = 'use' AND (l."user_id"::text = person OR accounts = 'shared'))
    OR accounts = 'site' AND EXISTS (SELECT FROM "limited_use" l
      WHERE l."is_site" AND l."drvm_id" <> drvm AND l."user_id"::text = person);
END $$;

CREATE OR REPLACE FUNCTION record_database_restore(seen BIGINT) RETURNS void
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

CREATE OR REPLACE FUNCTION hold_credentials() RETURNS void LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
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

CREATE TRIGGER "access_announced" AFTER INSERT ON "former_teammate" FOR EACH ROW EXECUTE FUNCTION announce_access();

CREATE TRIGGER "limited_token_used" AFTER UPDATE OF "last_used_at" ON "api_token" FOR EACH ROW
  WHEN (OLD."last_used_at" IS NULL AND NEW."drvm_id" IS NOT NULL AND NEW."access" <> 'view')
  EXECUTE FUNCTION limited_token_used();
