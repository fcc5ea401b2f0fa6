-- Jobs keep a DRVM from being idle, and those that wait make it borrow. Its primary reports both counts.
ALTER TABLE "slice"
  ADD COLUMN "active_jobs" INTEGER NOT NULL DEFAULT 0,
  ADD COLUMN "waiting_jobs" INTEGER NOT NULL DEFAULT 0;
