-- The portal translates these texts by their ids too, and fencing no longer depends on the words of a reason.
ALTER TABLE "operation_step" ADD COLUMN "name_text" JSONB;
ALTER TABLE "drvm" ADD COLUMN "detail_text" JSONB;
ALTER TABLE "node_failure" ADD COLUMN "reason_text" JSONB;
ALTER TABLE "node_power" ADD COLUMN "reason_text" JSONB, ADD COLUMN "read_off_at" TIMESTAMPTZ(3);

UPDATE "node_power" SET "read_off_at" = "since"
  WHERE "state" = 'off' AND "reason" IN ('its driver reports that it is off', 'its driver reads that it is off');
