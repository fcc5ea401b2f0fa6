-- The catalog of the backup repository, so that a department lists only its own backups, and the state of the schedule.

-- Rebuilt from the repository by a scan. No foreign keys: a backup outlives its DRVM, or comes from another cluster.
CREATE TABLE "backup" (
  "id" UUID PRIMARY KEY,
  "tenant_id" UUID,
  "tenant" TEXT,
  "drvm_id" UUID,
  "drvm" TEXT,
  "is_foreign" BOOLEAN NOT NULL,
  "manifest" JSONB NOT NULL,
  "verified_at" TIMESTAMPTZ(3),
  "damage" TEXT
);
CREATE INDEX "backup_tenant_id_idx" ON "backup" ("tenant_id");
CREATE INDEX "backup_drvm_id_idx" ON "backup" ("drvm_id");

GRANT SELECT ON "backup" TO drvs_app;
ALTER TABLE "backup" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "read_own" ON "backup" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));

CREATE TABLE "backup_state" (
  "id" INTEGER PRIMARY KEY DEFAULT 1 CHECK ("id" = 1),
  "cluster_id" UUID NOT NULL DEFAULT gen_random_uuid(),
  "location" TEXT,
  "schedule" TEXT,
  "next_run_at" TIMESTAMPTZ(3),
  "run_started_at" TIMESTAMPTZ(3)
);
ALTER TABLE "backup_state" ENABLE ROW LEVEL SECURITY;
INSERT INTO "backup_state" DEFAULT VALUES;

ALTER TABLE "drvm" ADD COLUMN "awaits_restore" BOOLEAN NOT NULL DEFAULT false;

CREATE INDEX "operation_backups" ON "operation" ("drvm_id", "id")
  WHERE "kind" IN ('backup.create', 'drvm.backup', 'backup.prune');
