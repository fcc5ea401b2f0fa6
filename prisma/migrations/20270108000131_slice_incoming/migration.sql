-- During a move, two slices hold the same resources. The specs say so, or an adoption would give the DRVM both for good.
ALTER TABLE "slice" ADD COLUMN "incoming" JSONB;
