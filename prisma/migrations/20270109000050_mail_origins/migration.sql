-- A mail records where it was sent from and for whom, so that its failure can be shown there.
ALTER TABLE "mail_outbox" ADD COLUMN "origin" TEXT, ADD COLUMN "origin_name" TEXT, ADD COLUMN "user_id" UUID;
CREATE INDEX "mail_outbox_failed" ON "mail_outbox" ("id") WHERE "error" IS NOT NULL;
CREATE INDEX "mail_outbox_recipients" ON "mail_outbox" ("recipients", "id");
CREATE INDEX "mail_outbox_invitations" ON "mail_outbox" ("user_id", "id") WHERE "origin" = 'invitation';

-- Each recipient has a row, and so attempts of their own.
INSERT INTO "mail_outbox" ("tenant_id", "recipients", "subject", "body", "attempts", "retry_at", "error", "created_at")
  SELECT "tenant_id", ARRAY["other"], "subject", "body", "attempts", "retry_at", "error", "created_at"
  FROM "mail_outbox", unnest("recipients"[2:]) AS "other" WHERE "state" = 'pending' ORDER BY "id";
UPDATE "mail_outbox" SET "recipients" = "recipients"[1:1] WHERE "state" = 'pending' AND cardinality("recipients") > 1;
