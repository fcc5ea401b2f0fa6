-- Limited tokens reach one DRVM, and usage records the course of a DRVM.
-- Generated from prisma/code by `npm run migration`.

SET LOCAL check_function_bodies = off;

CREATE OR REPLACE FUNCTION app_limited_token() RETURNS TEXT LANGUAGE sql STABLE AS $$
  SELECT nullif(current_setting('app.token', true), '')
$$;

CREATE OR REPLACE FUNCTION app_is_restricted() RETURNS BOOLEAN
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  IF app_is_member() IS NOT TRUE THEN RETURN false; END IF;
  IF app_limited_token() IS NOT NULL THEN RETURN true; END IF;
  RETURN EXISTS (SELECT FROM "app_user"
    WHERE "id" = nullif(current_setting('app.user', true), '')::uuid AND "role" = 'member' AND "restricted");
END $$;

CREATE OR REPLACE FUNCTION grants_of(person UUID) RETURNS TABLE ("id" UUID, "access" TEXT) LANGUAGE sql STABLE AS $$
  SELECT p."drvm_id", 'owner' FROM "private_drvm" p WHERE p."owner_id" = person
  UNION ALL SELECT s."drvm_id", s."access" FROM "drvm_share" s WHERE s."user_id" = person
  UNION ALL SELECT s."drvm_id", s."access" FROM "group_member" m JOIN "drvm_share" s USING ("group_id")
    WHERE m."user_id" = person
  UNION ALL SELECT s."drvm_id", CASE t."role" WHEN 'teacher' THEN 'use' ELSE 'view' END
    FROM "course_staff" t JOIN "course_seat" s USING ("course_id") WHERE t."user_id" = person AND s."drvm_id" IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION limited_token_grant(token TEXT) RETURNS TABLE ("id" UUID, "access" TEXT) LANGUAGE sql STABLE AS $$
  SELECT d."id", levels[least(held."rank", array_position(levels, t."access"))]
  FROM "api_token" t
    JOIN "drvm" d ON d."id" = t."drvm_id" AND d."tenant_id" = coalesce(t."tenant_id", d."tenant_id")
    LEFT JOIN "app_user" u ON u."id" = t."created_by_id" AND u."role" = 'member' AND u."tenant_id" = t."tenant_id"
    CROSS JOIN (VALUES (ARRAY['view', 'use', 'manage', 'owner'])) AS known (levels)
    CROSS JOIN LATERAL (
      SELECT max(array_position(levels, g."access")) AS "rank" FROM grants_of(u."id") g WHERE g."id" = d."id"
    ) granted
    CROSS JOIN LATERAL (
      SELECT CASE
        WHEN t."role" IN ('supra-admin', 'tenant-admin') THEN array_position(levels, 'manage')
        WHEN d."is_private" THEN granted."rank"
        WHEN u."restricted" IS NOT TRUE OR granted."rank" > array_position(levels, 'use') THEN array_position(levels, 'use')
        ELSE granted."rank"
      END AS "rank"
    ) held
  WHERE t."id" = token AND t."role" <> 'auditor' AND held."rank" IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION app_grants() RETURNS TABLE ("id" UUID, "access" TEXT)
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path FROM CURRENT AS $$
DECLARE
  person UUID := app_person();
  token TEXT := app_limited_token();
BEGIN
  IF token IS NULL THEN RETURN QUERY SELECT * FROM grants_of(person);
  ELSE RETURN QUERY SELECT * FROM limited_token_grant(token);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION usage_record_course() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO "usage_course" SELECT NEW."drvm_id", c."tenant_id", c."name" FROM "course" c WHERE c."id" = NEW."course_id"
    ON CONFLICT ("drvm_id") DO UPDATE SET "course" = EXCLUDED."course";
  RETURN NULL;
END $$;

CREATE POLICY "read_own" ON "usage_daily" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR ("tenant_id" = (SELECT app_tenant()) AND (SELECT NOT app_is_member())));

CREATE POLICY "read_own" ON "usage_course" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR ("tenant_id" = (SELECT app_tenant()) AND (SELECT NOT app_is_member())));

CREATE TRIGGER "course_seat_usage" AFTER INSERT OR UPDATE OF "drvm_id" ON "course_seat"
  FOR EACH ROW WHEN (NEW."drvm_id" IS NOT NULL) EXECUTE FUNCTION usage_record_course();
