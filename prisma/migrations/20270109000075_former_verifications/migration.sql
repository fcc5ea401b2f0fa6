-- The results of verifications in a repository that is no longer configured, so that they are back when it is.
CREATE TABLE "former_verification" (
  "location" TEXT NOT NULL,
  "backup_id" UUID NOT NULL,
  "verified_at" TIMESTAMPTZ(3) NOT NULL,
  "damage" TEXT,
  "damage_text" JSONB,
  PRIMARY KEY ("location", "backup_id")
);
ALTER TABLE "former_verification" ENABLE ROW LEVEL SECURITY;
