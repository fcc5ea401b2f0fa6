-- For the alert about periodic checkpoints.
ALTER TABLE "slice" ADD COLUMN "failing_checkpoints" INTEGER NOT NULL DEFAULT 0;
