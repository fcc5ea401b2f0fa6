-- A stopped DRVM can hold its programs in an image, which a stop discards.
ALTER TABLE "drvm"
  ADD COLUMN "suspended_at" TIMESTAMPTZ(3),
  ADD COLUMN "stops" INTEGER NOT NULL DEFAULT 0;

ALTER TABLE "lease"
  DROP CONSTRAINT "lease_idle_action_check",
  ADD CONSTRAINT "lease_idle_action_check" CHECK ("idle_action" IN ('stop', 'suspend', 'shrink', 'notify'));
