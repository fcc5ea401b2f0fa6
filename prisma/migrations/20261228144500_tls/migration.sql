-- The API serves TLS itself: the authority of its certificates, and what is needed to warn before a certificate expires.
-- The role drvs_app is granted nothing on these tables.
CREATE TABLE "api_authority" (
  "id" SMALLINT PRIMARY KEY DEFAULT 1 CHECK ("id" = 1),
  "certificate" TEXT NOT NULL,
  "key" BYTEA NOT NULL
);
ALTER TABLE "api_process" ADD COLUMN "listener" JSONB;
ALTER TABLE "cluster_member" ADD COLUMN "certificate_expires_at" TIMESTAMPTZ(3);
