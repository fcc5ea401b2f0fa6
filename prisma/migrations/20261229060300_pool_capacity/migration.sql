-- The disk of a DRVM with pooled files is charged to its storage pool, not to its nodes. Quotas and usage count it as before.
ALTER TABLE "node" ADD COLUMN "pool_gib" INTEGER;
ALTER TABLE "slice" ADD COLUMN "pool" TEXT;
ALTER TABLE "slice"
  ADD COLUMN "charged_disk_gib" INTEGER NOT NULL
    GENERATED ALWAYS AS (CASE WHEN "pool" IS NULL THEN "disk_gib" ELSE 0 END) STORED,
  ADD COLUMN "charged_held_disk_gib" INTEGER NOT NULL
    GENERATED ALWAYS AS (CASE WHEN "pool" IS NULL THEN "held_disk_gib" ELSE 0 END) STORED;
CREATE INDEX "slice_pool" ON "slice" ("pool") WHERE "pool" IS NOT NULL;

-- A pool is named by the trait of its nodes.
CREATE FUNCTION pool_of(request JSONB) RETURNS TEXT LANGUAGE sql IMMUTABLE AS $$
  SELECT jsonb_path_query_first(request, '$.nodeGroup[*] ? (@ starts with "pool:")') #>> '{}'
$$;

-- The capacity is the least that one of its nodes offers, and null while none has reported it.
CREATE FUNCTION pool_room(trait TEXT, OUT capacity_gib INTEGER, OUT used_gib INTEGER)
LANGUAGE sql STABLE SET search_path FROM CURRENT AS $$
  SELECT (SELECT min("pool_gib") FROM "node" WHERE trait = ANY("found_traits")),
    (SELECT coalesce(sum("disk_gib"), 0)::integer FROM "slice" WHERE "pool" = trait)
$$;

DO $$
DECLARE
  edit RECORD;
  before TEXT;
  after TEXT;
BEGIN
  FOR edit IN SELECT * FROM (VALUES
    ('ledger_slices_come', 'c."disk_gib", c."held_disk_gib"', 'c."charged_disk_gib", c."charged_held_disk_gib"'),
    ('ledger_slices_go', 'g."disk_gib", g."held_disk_gib"', 'g."charged_disk_gib", g."charged_held_disk_gib"'),
    ('ledger_slice_changed', '"disk_gib"', '"charged_disk_gib"'),
    ('ledger_slice_held', '"held_disk_gib"', '"charged_held_disk_gib"'),
    ('slice_terms', ' INTO NEW."is_home", NEW."is_released"', ', pool_of("request") INTO NEW."is_home", NEW."is_released", NEW."pool"')
  ) AS e ("name", "old", "new") LOOP
    before := pg_get_functiondef(edit."name"::regproc);
    after := replace(before, edit."old", edit."new");
    ASSERT after <> before, edit."name" || ' is not as it was written';
    EXECUTE after;
  END LOOP;
END $$;

-- Orders creations on one pool. A slice that moves counts twice for a moment, and is never refused.
CREATE FUNCTION pool_slices_come() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  trait TEXT;
BEGIN
  FOR trait IN SELECT DISTINCT c."pool" FROM "come" c WHERE c."pool" IS NOT NULL AND c."disk_gib" > 0
    AND (SELECT "state" FROM "drvm" WHERE "id" = c."drvm_id") = 'creating' ORDER BY 1
  LOOP
    PERFORM pg_advisory_xact_lock(hashtextextended(trait, 0));
    IF (SELECT used_gib > capacity_gib FROM pool_room(trait)) THEN
      RAISE EXCEPTION '% has too little room', trait USING ERRCODE = 'DR001';
    END IF;
  END LOOP;
  RETURN NULL;
END $$;
CREATE TRIGGER "slices_come_to_pool" AFTER INSERT ON "slice" REFERENCING NEW TABLE AS "come"
  FOR EACH STATEMENT EXECUTE FUNCTION pool_slices_come();

-- Naming "disk_gib" makes the ledger's triggers return it to the nodes.
UPDATE "slice" s SET "pool" = pool_of(d."request"), "disk_gib" = s."disk_gib"
  FROM "drvm" d WHERE d."id" = s."drvm_id" AND pool_of(d."request") IS NOT NULL;
