-- A database can be older than its nodes, so a missing row must never erase data: deletions are recorded, the rest is quarantined.

-- Without a node: the whole DRVM was deleted. With one: that slice was moved away or removed.
CREATE TABLE "drvm_tombstone" (
  "id" UUID PRIMARY KEY DEFAULT gen_random_uuid(),
  "drvm_id" UUID NOT NULL,
  "node_id" UUID REFERENCES "node" ("id") ON DELETE CASCADE,
  "slice_index" INTEGER,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now(),
  CHECK (("node_id" IS NULL) = ("slice_index" IS NULL))
);
CREATE INDEX "drvm_tombstone_drvm_id_idx" ON "drvm_tombstone" ("drvm_id");
-- Deletions that a node which is down has yet to carry out.
INSERT INTO "drvm_tombstone" ("drvm_id")
  SELECT DISTINCT "drvm_id" FROM "event" WHERE "kind" = 'drvm.deleted' AND "drvm_id" IS NOT NULL;

CREATE TABLE "quarantined_copy" (
  "drvm_id" UUID NOT NULL,
  "node_id" UUID NOT NULL REFERENCES "node" ("id") ON DELETE CASCADE,
  "reason" TEXT NOT NULL CHECK ("reason" IN ('unknown', 'newer', 'detached', 'superseded')),
  "name" TEXT,
  "tenant" TEXT,
  "role" TEXT NOT NULL,
  "state" TEXT NOT NULL,
  "folder" TEXT,
  "since" TIMESTAMPTZ(3) NOT NULL DEFAULT now(),
  PRIMARY KEY ("drvm_id", "node_id")
);

-- Specs up to this generation were accounted for when the DRVM was last adopted.
ALTER TABLE "drvm" ADD COLUMN "adopted_generation" BIGINT NOT NULL DEFAULT 0;

-- Spec generations that this database skipped. A node that holds one got it from a history that a restore discarded.
CREATE TABLE "spec_generation_gap" (
  "first" BIGINT NOT NULL,
  "last" BIGINT PRIMARY KEY,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now()
);

-- Moves the sequence to the clock in microseconds, which it never overtakes by counting, and at least to `seen`.
CREATE FUNCTION skip_spec_generations(seen BIGINT) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
  gap_first BIGINT;
  gap_last BIGINT;
BEGIN
  -- Changes nothing, but blocks nextval() in other sessions until the gap is recorded.
  ALTER SEQUENCE "slice_spec_generation" INCREMENT BY 1;
  gap_first := nextval('"slice_spec_generation"');
  gap_last := greatest(gap_first, seen, (extract(epoch FROM clock_timestamp()) * 1000000)::BIGINT);
  PERFORM setval('"slice_spec_generation"', gap_last);
  INSERT INTO "spec_generation_gap" ("first", "last") VALUES (gap_first, gap_last);
END $$;

-- Whoever sees a DRVM may learn that it is quarantined.
GRANT SELECT ON "quarantined_copy" TO drvs_app;
ALTER TABLE "quarantined_copy" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "quarantined_copy_of_visible_drvm" ON "quarantined_copy" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "drvm" WHERE "drvm"."id" = "drvm_id"));
