-- A token created with another token ends with it, so each token records its issuer.
ALTER TABLE "api_token"
  ADD COLUMN "parent_id" TEXT REFERENCES "api_token" ("id") ON DELETE CASCADE,
  ADD COLUMN "is_bootstrap" BOOLEAN NOT NULL DEFAULT false;
CREATE INDEX "api_token_parent" ON "api_token" ("parent_id");

-- The first start's token is the only one whose creation has no audit entry.
UPDATE "api_token" t SET "is_bootstrap" = true
WHERE "name" = 'first start' AND "role" = 'supra-admin'
  AND NOT EXISTS (SELECT FROM "audit_entry" WHERE "action" = 'token.create' AND "object" = 'token/' || t."id");

ALTER TABLE "enrolment_token"
  ADD COLUMN "parent_id" TEXT REFERENCES "api_token" ("id") ON DELETE SET NULL,
  ADD COLUMN "created_by_id" UUID REFERENCES "app_user" ("id") ON DELETE SET NULL;
