-- A DRVM whose lease has ended is deleted only after notices and a verified backup, which its owners can download.
ALTER TABLE "lease" ADD COLUMN "notice" TEXT, ADD COLUMN "spared_until" TIMESTAMPTZ(3), ADD COLUMN "kept_because" TEXT;

-- Nobody has been told of the leases that exist, so each gets a week's notice.
UPDATE "lease" SET "spared_until" = now() + interval '7 days';

-- It has no grant for drvs_app: the API decides who may read a row.
CREATE TABLE "final_backup" (
  "id" UUID PRIMARY KEY,
  "tenant_id" UUID NOT NULL REFERENCES "tenant" ("id") ON DELETE CASCADE,
  "drvm_id" UUID NOT NULL,
  "drvm" TEXT NOT NULL,
  "course_id" UUID,
  "course" TEXT,
  "owner_ids" UUID[] NOT NULL,
  "location" TEXT NOT NULL,
  "manifest" JSONB NOT NULL,
  "kept_until" TIMESTAMPTZ(3) NOT NULL,
  "deleted_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now(),
  "is_announced" BOOLEAN NOT NULL DEFAULT false
);
ALTER TABLE "final_backup" ENABLE ROW LEVEL SECURITY;
