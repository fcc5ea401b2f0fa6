-- Software environments of departments and courses. Their files are in the storage pool, and count in the disk quota.
CREATE TABLE "environment" (
  "id" UUID PRIMARY KEY,
  "tenant_id" UUID NOT NULL REFERENCES "tenant" ("id") ON DELETE RESTRICT ON UPDATE CASCADE,
  "name" TEXT NOT NULL,
  -- The teachers of this course may change it.
  "course_id" UUID UNIQUE REFERENCES "course" ("id") ON DELETE SET NULL ON UPDATE CASCADE,
  -- Of all versions.
  "size_bytes" BIGINT NOT NULL CHECK ("size_bytes" >= 0),
  UNIQUE ("tenant_id", "name")
);

CREATE TABLE "environment_version" (
  "id" UUID PRIMARY KEY,
  "environment_id" UUID NOT NULL REFERENCES "environment" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "number" INTEGER NOT NULL,
  "requested" TEXT[] NOT NULL,
  "packages" TEXT[] NOT NULL,
  "variables" TEXT[] NOT NULL,
  "kernels" TEXT[] NOT NULL,
  "size_bytes" BIGINT NOT NULL,
  "created_by" TEXT NOT NULL,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now(),
  UNIQUE ("environment_id", "number")
);

-- A DRVM that was given another environment. Its tasks may use this one until its count of stops exceeds `stops`.
CREATE TABLE "environment_departure" (
  "environment_id" UUID NOT NULL REFERENCES "environment" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "drvm_id" UUID NOT NULL REFERENCES "drvm" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "stops" INTEGER NOT NULL,
  PRIMARY KEY ("drvm_id", "environment_id")
);

-- It has no foreign key: a restored or adopted DRVM may name an environment that is still to be built.
ALTER TABLE "drvm" ADD COLUMN "environment" TEXT GENERATED ALWAYS AS ("request" ->> 'environment') STORED;
CREATE INDEX "drvm_environment" ON "drvm" ("tenant_id", "environment") WHERE "environment" IS NOT NULL;

GRANT SELECT ON "environment" TO drvs_app;
ALTER TABLE "environment" ENABLE ROW LEVEL SECURITY;
ALTER TABLE "environment_version" ENABLE ROW LEVEL SECURITY;
ALTER TABLE "environment_departure" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "read_own" ON "environment" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "only_granted" ON "environment" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted())
    OR "name" IN (SELECT d."environment" FROM "drvm" d WHERE d."id" IN (SELECT g."id" FROM app_grants() g)));

-- A course's staff follow the builds of its environment.
ALTER POLICY "only_granted" ON "operation" USING ((SELECT NOT app_is_restricted())
  OR (("drvm_ids" <> '{}' OR "kind" = 'plan.apply') AND "drvm_ids" <@ ARRAY(SELECT g."id" FROM app_grants() g))
  OR ("kind" = 'environment.build' AND "params" ->> 'courseId' IN (SELECT s."course_id"::text FROM "course_staff" s)));

DO $$
DECLARE
  before TEXT := pg_get_functiondef('ledger_create'::regproc);
  after TEXT := replace(before, 'FROM "image" i WHERE i."tenant_id" = owner."id")',
    'FROM (SELECT "tenant_id", "size_bytes" FROM "image" UNION ALL SELECT "tenant_id", "size_bytes" FROM "environment") i
          WHERE i."tenant_id" = owner."id")');
BEGIN
  ASSERT after <> before, 'ledger_create is not as it was written';
  EXECUTE after;
END $$;
