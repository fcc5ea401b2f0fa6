-- Access changes wake the API, and students do not see their classmates.
-- Generated from prisma/code by `npm run migration`.

DROP POLICY only_granted ON event;

DROP POLICY only_granted ON group_member;

SET LOCAL check_function_bodies = off;

CREATE OR REPLACE FUNCTION usable_drvm(person UUID, drvm UUID) RETURNS SETOF UUID LANGUAGE sql STABLE AS $$
  SELECT d."id" FROM "app_user" u, "drvm" d
  WHERE u."id" = person AND d."id" = usable_drvm.drvm AND NOT u."disabled" AND coalesce(u."expires_at" > now(), true)
    AND (u."role" = 'supra-admin' OR u."tenant_id" = d."tenant_id" AND (
      u."role" = 'tenant-admin' OR u."role" = 'member' AND (
        NOT (d."is_private" OR u."restricted")
        OR EXISTS (SELECT FROM grants_of(u."id") g WHERE g."id" = d."id" AND g."access" <> 'view'))))
$$;

CREATE OR REPLACE FUNCTION announce_access() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_notify('drvs_access', '');
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION app_listed_groups() RETURNS SETOF UUID
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path FROM CURRENT AS $$
DECLARE
  person UUID := app_person();
BEGIN
  RETURN QUERY SELECT c."group_id" FROM "course" c JOIN "course_staff" s ON s."course_id" = c."id" WHERE s."user_id" = person;
  IF app_is_restricted() THEN RETURN; END IF;
  -- The group of a deleted course still has the restricted accounts that the course created.
  RETURN QUERY SELECT g."id" FROM "user_group" g
    WHERE g."tenant_id" = app_tenant() AND NOT EXISTS (SELECT FROM "course" c WHERE c."group_id" = g."id")
      AND NOT EXISTS (SELECT FROM "group_member" m JOIN "app_user" u ON u."id" = m."user_id"
        WHERE m."group_id" = g."id" AND u."restricted" AND u."role" = 'member');
END $$;

CREATE OR REPLACE FUNCTION app_overseen_drvms() RETURNS SETOF UUID
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path FROM CURRENT AS $$
DECLARE
  person UUID := app_person();
BEGIN
  RETURN QUERY SELECT g."id" FROM app_grants() g WHERE g."access" IN ('manage', 'owner')
    UNION SELECT s."drvm_id" FROM "course_staff" t JOIN "course_seat" s USING ("course_id") WHERE t."user_id" = person;
END $$;

CREATE TRIGGER "access_announced" AFTER INSERT OR DELETE ON "app_user" FOR EACH ROW EXECUTE FUNCTION announce_access();

CREATE TRIGGER "access_change_announced" AFTER UPDATE ON "app_user" FOR EACH ROW
  WHEN ((OLD."disabled", OLD."expires_at", OLD."role", OLD."tenant_id", OLD."restricted", OLD."site_account")
    IS DISTINCT FROM (NEW."disabled", NEW."expires_at", NEW."role", NEW."tenant_id", NEW."restricted", NEW."site_account"))
  EXECUTE FUNCTION announce_access();

CREATE TRIGGER "access_announced" AFTER UPDATE OF "is_private", "owner_id" ON "drvm"
  FOR EACH ROW EXECUTE FUNCTION announce_access();

CREATE TRIGGER "access_announced" AFTER INSERT OR UPDATE OR DELETE ON "drvm_share"
  FOR EACH ROW EXECUTE FUNCTION announce_access();

CREATE TRIGGER "access_announced" AFTER INSERT OR DELETE ON "group_member"
  FOR EACH ROW EXECUTE FUNCTION announce_access();

CREATE TRIGGER "access_announced" AFTER INSERT OR UPDATE OR DELETE ON "course_staff"
  FOR EACH ROW EXECUTE FUNCTION announce_access();

CREATE POLICY "only_granted" ON "drvm_share" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR "user_id" IS NULL OR "user_id" = (SELECT app_person()) OR "drvm_id" IN (SELECT app_overseen_drvms())
  );

CREATE POLICY "only_granted" ON "group_member" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member()) OR "user_id" = (SELECT app_person()) OR "group_id" IN (SELECT app_listed_groups())
  );

CREATE POLICY "only_granted" ON "event" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR (
      coalesce("drvm_id", "drvm_ids"[1]) IN (SELECT g."id" FROM app_grants() g)
      AND "drvm_ids" <@ ARRAY(SELECT g."id" FROM app_grants() g)
      AND ("kind" NOT IN ('drvm.shared', 'drvm.unshared', 'drvm.owner-changed') OR "drvm_id" IN (SELECT app_overseen_drvms()))
    )
  );
