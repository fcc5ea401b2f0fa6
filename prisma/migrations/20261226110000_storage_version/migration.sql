-- An empty or rolled-back disk must not pass for a DRVM's storage, and users must see why a container is degraded.
ALTER TABLE "drvm" ADD COLUMN "storage_version" JSONB;
ALTER TABLE "slice"
  ADD COLUMN "container_detail" TEXT NOT NULL DEFAULT '',
  ADD COLUMN "is_storage_lost" BOOLEAN NOT NULL DEFAULT false;
