-- One account in several departments, the staff of courses, and assignments.

-- A department keeps a user of its own for each person. `account_id` names the account that may act as that user.
ALTER TABLE "app_user"
  ADD COLUMN "account_id" UUID REFERENCES "app_user" ("id") ON DELETE SET NULL ON UPDATE CASCADE,
  ADD COLUMN "has_own_password" BOOLEAN NOT NULL DEFAULT false;
CREATE INDEX "app_user_account" ON "app_user" ("account_id") WHERE "account_id" IS NOT NULL;
ALTER TABLE "session" ADD COLUMN "acting_user_id" UUID;

-- A student who was removed gets this seat back with a later roster.
ALTER TABLE "course_seat" ADD COLUMN "removed_user_id" UUID;

CREATE TABLE "course_staff" (
  "course_id" UUID NOT NULL REFERENCES "course" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "user_id" UUID NOT NULL REFERENCES "app_user" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "role" TEXT NOT NULL CHECK ("role" IN ('teacher', 'assistant')),
  PRIMARY KEY ("course_id", "user_id")
);
CREATE INDEX "course_staff_user" ON "course_staff" ("user_id");

CREATE OR REPLACE FUNCTION user_left_courses() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  DELETE FROM "course_member" WHERE "user_id" = NEW."id";
  DELETE FROM "course_staff" WHERE "user_id" = NEW."id";
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION app_grants() RETURNS TABLE ("id" UUID, "access" TEXT)
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path FROM CURRENT AS $$
DECLARE
  person UUID := app_person();
BEGIN
  RETURN QUERY
    SELECT p."drvm_id", 'owner' FROM "private_drvm" p WHERE p."owner_id" = person
    UNION ALL SELECT s."drvm_id", s."access" FROM "drvm_share" s WHERE s."user_id" = person
    UNION ALL SELECT s."drvm_id", s."access" FROM "group_member" m JOIN "drvm_share" s USING ("group_id")
      WHERE m."user_id" = person
    UNION ALL SELECT s."drvm_id", CASE t."role" WHEN 'teacher' THEN 'use' ELSE 'view' END
      FROM "course_staff" t JOIN "course_seat" s USING ("course_id") WHERE t."user_id" = person AND s."drvm_id" IS NOT NULL;
END $$;

GRANT SELECT ON "course_staff" TO drvs_app;
ALTER TABLE "course_staff" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "read_own" ON "course_staff" FOR SELECT TO drvs_app USING ("user_id" = (SELECT app_person()));
CREATE POLICY "as_its_staff" ON "course" FOR SELECT TO drvs_app USING ("id" IN (SELECT "course_id" FROM "course_staff"));

CREATE TABLE "assignment" (
  "id" UUID PRIMARY KEY,
  "course_id" UUID NOT NULL REFERENCES "course" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "name" TEXT NOT NULL,
  "path" TEXT NOT NULL,
  "due_at" TIMESTAMPTZ(3) NOT NULL,
  UNIQUE ("course_id", "name")
);

CREATE TABLE "submission" (
  "assignment_id" UUID NOT NULL REFERENCES "assignment" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "seat_id" UUID NOT NULL REFERENCES "course_seat" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "extended_to" TIMESTAMPTZ(3),
  -- The deadline for which `entries` were copied.
  "taken_for" TIMESTAMPTZ(3),
  "retry_at" TIMESTAMPTZ(3),
  "result" JSONB,
  "entries" JSONB NOT NULL DEFAULT '[]',
  PRIMARY KEY ("assignment_id", "seat_id")
);
CREATE INDEX "submission_extension" ON "submission" ("extended_to") WHERE "extended_to" IS NOT NULL;

-- Equal files of different people are stored once.
CREATE TABLE "submitted_file" (
  "assignment_id" UUID NOT NULL REFERENCES "assignment" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "sha256" TEXT NOT NULL,
  "content" BYTEA NOT NULL,
  PRIMARY KEY ("assignment_id", "sha256")
);

ALTER TABLE "assignment" ENABLE ROW LEVEL SECURITY;
ALTER TABLE "submission" ENABLE ROW LEVEL SECURITY;
ALTER TABLE "submitted_file" ENABLE ROW LEVEL SECURITY;
