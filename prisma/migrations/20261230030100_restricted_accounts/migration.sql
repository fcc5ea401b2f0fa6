-- A restricted member reaches only what they own or are given, and not what is open to the rest of the department.

ALTER TABLE "app_user"
  ADD COLUMN "restricted" BOOLEAN NOT NULL DEFAULT false,
  ADD COLUMN "needs_restriction" BOOLEAN NOT NULL DEFAULT false;

-- The accounts that courses have created so far keep their access until an administrator decides. Every other way to
-- create an account is audited as `user.create`. A course's entry truncates a long list of names, so its time is matched.
WITH imports AS MATERIALIZED (SELECT "at" FROM "audit_entry" WHERE "action" IN ('course.create', 'course.sync'))
UPDATE "app_user" u SET "needs_restriction" = true
WHERE u."role" = 'member'
  AND NOT EXISTS (SELECT FROM "audit_entry" a
    WHERE a."action" = 'user.create' AND a."object" = 'user/' || u."name" AND a."at" > u."created_at" - interval '1 minute')
  AND (u."id" IN (SELECT "user_id" FROM "course_member" UNION SELECT "user_id" FROM "course_staff"
      UNION SELECT "removed_user_id" FROM "course_seat")
    OR EXISTS (SELECT FROM imports i
      WHERE i."at" BETWEEN u."created_at" - interval '1 second' AND u."created_at" + interval '5 minutes'));

CREATE FUNCTION app_is_restricted() RETURNS BOOLEAN
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  IF app_is_member() IS NOT TRUE THEN RETURN false; END IF;
  RETURN EXISTS (SELECT FROM "app_user"
    WHERE "id" = nullif(current_setting('app.user', true), '')::uuid AND "role" = 'member' AND "restricted");
END $$;

-- The acting person's groups, and those of the courses in which the person teaches.
CREATE FUNCTION app_groups() RETURNS SETOF UUID
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path FROM CURRENT AS $$
DECLARE
  person UUID := app_person();
BEGIN
  RETURN QUERY SELECT m."group_id" FROM "group_member" m WHERE m."user_id" = person
    UNION SELECT c."group_id" FROM "course" c JOIN "course_staff" s ON s."course_id" = c."id" WHERE s."user_id" = person;
END $$;

CREATE OR REPLACE FUNCTION closed_drvm_name(reference TEXT) RETURNS TEXT
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  RETURN (SELECT d."name" FROM "drvm" d JOIN "tenant" t ON t."id" = d."tenant_id"
    WHERE d."id" = ANY ((SELECT closed_drvms())::uuid[]) AND d."tenant_id" = app_tenant()
      AND reference IN (d."id"::text, d."name", t."name" || '~' || d."name")
      AND (NOT (d."is_private" OR app_is_restricted()) OR d."id" IN (SELECT g."id" FROM app_grants() g))
    LIMIT 1);
END $$;

-- Each rule lists what is visible, so a row that concerns no DRVM, or one that the database has forgotten, is hidden.
DO $$
DECLARE
  name TEXT;
  rule TEXT;
  granted CONSTANT TEXT := ' IN (SELECT g."id" FROM app_grants() g)';
  all_granted CONSTANT TEXT := '"drvm_ids" <@ ARRAY(SELECT g."id" FROM app_grants() g)';
BEGIN
  FOR name, rule IN
    SELECT each, '"drvm_id"' || granted FROM unnest(ARRAY['slice', 'device_allocation', 'published_port', 'lease',
      'energy_share', 'telemetry_subject', 'usage_span', 'usage_measured', 'alert', 'backup']) AS each
    UNION ALL VALUES
      ('drvm', '"id"' || granted),
      ('drvm_affinity', '"drvm_id"' || granted || ' AND "other_id"' || granted),
      ('waiting_request', 'coalesce("drvm_id", "id")' || granted),
      ('event', 'coalesce("drvm_id", "drvm_ids"[1])' || granted || ' AND ' || all_granted),
      -- A member without a running DRVM can still make and apply a plan, which is empty.
      ('plan', all_granted),
      ('operation', $rule$("drvm_ids" <> '{}' OR "kind" = 'plan.apply') AND $rule$ || all_granted),
      ('image', $rule$"name" || '@' || "digest" IN (SELECT d."image" FROM "drvm" d WHERE d."id"$rule$ || granted || ')'),
      -- Self-service offers the department's templates to all of its members.
      ('template', '"tenant_id" IN (SELECT q."tenant_id" FROM "personal_quota" q)'),
      ('user_group', '"id" IN (SELECT app_groups())
        OR "id" IN (SELECT s."group_id" FROM "drvm_share" s WHERE s."drvm_id"' || granted || ')'),
      ('group_member', '"group_id" IN (SELECT app_groups())'),
      ('quota_request', 'false')
  LOOP
    EXECUTE format('CREATE POLICY "only_granted" ON %I AS RESTRICTIVE TO drvs_app
      USING ((SELECT NOT app_is_restricted()) OR (%s))', name, rule);
  END LOOP;
END $$;
