-- Folders, an outbound grant and a proxy for all linux DRVMs of a tenant.
ALTER TABLE "tenant"
  ADD COLUMN "folders" TEXT[] NOT NULL DEFAULT '{}',
  ADD COLUMN "outbound" TEXT[] NOT NULL DEFAULT '{}',
  ADD COLUMN "proxy" TEXT;
