-- A DRVM can replicate the programs that are run in it by default.
ALTER TABLE "drvm"
  ADD COLUMN "replicate" BOOLEAN NOT NULL GENERATED ALWAYS AS (coalesce("request" -> 'replicate' = 'true', false)) STORED;
