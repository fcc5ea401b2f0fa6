-- A DRVM keeps the whole output of a detached run in its storage pool, and the history must know of it.
ALTER TABLE "run" ADD COLUMN "stored_bytes" BIGINT NOT NULL DEFAULT 0;
