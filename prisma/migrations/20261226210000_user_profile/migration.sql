-- Institutions name people by address (ana@uni.edu), and an account must be able to end without being deleted.
ALTER TABLE "app_user"
  DROP CONSTRAINT "app_user_name_check",
  ADD CONSTRAINT "app_user_name_check" CHECK (
    length("name") <= 100 AND "name" ~ '^[a-z0-9]([a-z0-9._+-]{0,61}[a-z0-9])?(@[a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$'
  ),
  ADD COLUMN "display_name" TEXT,
  ADD COLUMN "email" TEXT,
  ADD COLUMN "disabled" BOOLEAN NOT NULL DEFAULT false,
  ADD COLUMN "expires_at" TIMESTAMPTZ(3);
CREATE INDEX "app_user_email" ON "app_user" ("email");
