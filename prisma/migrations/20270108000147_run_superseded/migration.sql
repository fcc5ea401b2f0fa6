-- The saved output of a run leaves out what a lost run has printed, where a later run has replaced it.
ALTER TABLE "run" ADD COLUMN "superseded" JSONB NOT NULL DEFAULT '[]';
