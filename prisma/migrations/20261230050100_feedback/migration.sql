-- Teachers return feedback, and may create courses within a quota.
ALTER TABLE "submission" ADD COLUMN "feedback" JSONB;

CREATE TABLE "course_quota" (
  "user_id" UUID PRIMARY KEY REFERENCES "app_user" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  -- The quota does not follow its user to another department.
  "tenant_id" UUID NOT NULL REFERENCES "tenant" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "drvms" INTEGER NOT NULL CHECK ("drvms" > 0)
);
GRANT SELECT ON "course_quota" TO drvs_app;
ALTER TABLE "course_quota" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "read_own" ON "course_quota" FOR SELECT TO drvs_app USING ((SELECT app_sees_all())
  OR ("tenant_id" = (SELECT app_tenant()) AND ((SELECT NOT app_is_member()) OR "user_id" = (SELECT app_person()))));

ALTER TABLE "course" ADD COLUMN "owner_id" UUID REFERENCES "app_user" ("id") ON DELETE SET NULL ON UPDATE CASCADE;
-- A course's owner can invite only the accounts that the course has created.
ALTER TABLE "app_user" ADD COLUMN "created_by_course_id" UUID;

ALTER POLICY "only_granted" ON "template" USING ((SELECT NOT app_is_restricted())
  OR "tenant_id" IN (SELECT q."tenant_id" FROM "personal_quota" q UNION ALL SELECT q."tenant_id" FROM "course_quota" q));
