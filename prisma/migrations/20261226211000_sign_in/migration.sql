-- Users set their own passwords through one-time links, see their sessions, add a second factor and get roles from their provider.
CREATE TABLE "account_link" (
  "hash" TEXT PRIMARY KEY,
  "user_id" UUID NOT NULL REFERENCES "app_user" ("id") ON DELETE CASCADE,
  "purpose" TEXT NOT NULL CHECK ("purpose" IN ('invitation', 'reset')),
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now(),
  "expires_at" TIMESTAMPTZ(3) NOT NULL,
  "used_at" TIMESTAMPTZ(3),
  "revoked_at" TIMESTAMPTZ(3)
);
CREATE INDEX "account_link_user" ON "account_link" ("user_id");

-- A mail with a link is a credential until the link is used.
ALTER TABLE "mail_outbox" ADD COLUMN "sealed_body" BYTEA;

ALTER TABLE "session"
  ADD COLUMN "id" UUID NOT NULL UNIQUE DEFAULT gen_random_uuid(),
  ADD COLUMN "method" TEXT NOT NULL DEFAULT 'password' CHECK ("method" IN ('password', 'totp', 'oidc')),
  ADD COLUMN "address" TEXT,
  ADD COLUMN "user_agent" TEXT;

ALTER TABLE "app_user"
  ADD COLUMN "totp_secret" BYTEA,
  ADD COLUMN "totp_step" INTEGER,
  ADD COLUMN "recovery_codes" TEXT[] NOT NULL DEFAULT '{}',
  ADD COLUMN "role_from_provider" BOOLEAN NOT NULL DEFAULT false,
  ADD CONSTRAINT "app_user_totp_has_secret" CHECK ("totp_step" IS NULL OR "totp_secret" IS NOT NULL);
