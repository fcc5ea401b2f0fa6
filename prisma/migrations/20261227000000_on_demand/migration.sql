-- A stopped DRVM can release its CPU and memory: the ledger, quotas and usage count what its slices are charged.
ALTER TABLE "drvm"
  ADD COLUMN "on_demand" BOOLEAN NOT NULL GENERATED ALWAYS AS (coalesce("request" -> 'onDemand' = 'true', false)) STORED,
  ADD COLUMN "is_released" BOOLEAN NOT NULL DEFAULT false;

ALTER TABLE "slice" ADD COLUMN "is_released" BOOLEAN NOT NULL DEFAULT false;
ALTER TABLE "slice"
  ADD COLUMN "charged_cpu_milli" INTEGER NOT NULL
    GENERATED ALWAYS AS (CASE WHEN "is_released" THEN 0 ELSE "cpu_milli" END) STORED,
  ADD COLUMN "charged_memory_mib" INTEGER NOT NULL
    GENERATED ALWAYS AS (CASE WHEN "is_released" THEN 0 ELSE "memory_mib" END) STORED,
  ADD COLUMN "charged_held_cpu_milli" INTEGER NOT NULL
    GENERATED ALWAYS AS (CASE WHEN "is_released" THEN 0 ELSE "held_cpu_milli" END) STORED,
  ADD COLUMN "charged_held_memory_mib" INTEGER NOT NULL
    GENERATED ALWAYS AS (CASE WHEN "is_released" THEN 0 ELSE "held_memory_mib" END) STORED;

-- A DRVM that is to run is never released, whoever starts it.
CREATE FUNCTION drvm_release_rule() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF TG_OP = 'INSERT' THEN
    NEW."is_released" := coalesce(NEW."request" -> 'onDemand' = 'true', false)
      AND (NEW."state" = 'creating' OR NEW."wanted_state" = 'stopped');
  ELSIF NEW."wanted_state" = 'running' THEN
    NEW."is_released" := false;
  END IF;
  RETURN NEW;
END $$;
CREATE TRIGGER "drvm_release_rule" BEFORE INSERT OR UPDATE OF "wanted_state", "is_released" ON "drvm"
  FOR EACH ROW EXECUTE FUNCTION drvm_release_rule();

CREATE FUNCTION drvm_release_changed() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  PERFORM 1 FROM "inventory" WHERE "node_id" IN (SELECT "node_id" FROM "slice" WHERE "drvm_id" = NEW."id")
    ORDER BY "node_id", "class" FOR UPDATE;
  -- Loans end: it claims its guarantee, and no more.
  UPDATE "slice" SET "is_released" = NEW."is_released", "held_cpu_milli" = "cpu_milli", "held_memory_mib" = "memory_mib"
    WHERE "drvm_id" = NEW."id" AND "is_released" <> NEW."is_released";
  RETURN NULL;
END $$;
CREATE TRIGGER "drvm_release_follows" AFTER UPDATE OF "wanted_state", "is_released" ON "drvm"
  FOR EACH ROW WHEN (NEW."is_released" OR OLD."is_released") EXECUTE FUNCTION drvm_release_changed();

CREATE OR REPLACE FUNCTION slice_terms() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  IF TG_OP = 'INSERT' THEN
    SELECT NEW."slice_index" = "home_index", "is_released" INTO NEW."is_home", NEW."is_released"
      FROM "drvm" WHERE "id" = NEW."drvm_id";
    NEW."ceiling_cpu_milli" := greatest(NEW."ceiling_cpu_milli", NEW."cpu_milli");
    NEW."ceiling_memory_mib" := greatest(NEW."ceiling_memory_mib", NEW."memory_mib");
    NEW."ceiling_disk_gib" := greatest(NEW."ceiling_disk_gib", NEW."disk_gib");
    NEW."ceiling_network_mbps" := greatest(NEW."ceiling_network_mbps", NEW."network_mbps");
    NEW."held_cpu_milli" := greatest(NEW."held_cpu_milli", NEW."cpu_milli");
    NEW."held_memory_mib" := greatest(NEW."held_memory_mib", NEW."memory_mib");
    NEW."held_disk_gib" := greatest(NEW."held_disk_gib", NEW."disk_gib");
    NEW."held_network_mbps" := greatest(NEW."held_network_mbps", NEW."network_mbps");
    RETURN NEW;
  END IF;
  NEW."ceiling_cpu_milli" := slice_ceiling_after(OLD."cpu_milli", NEW."cpu_milli", OLD."ceiling_cpu_milli", NEW."ceiling_cpu_milli");
  NEW."ceiling_memory_mib" := slice_ceiling_after(OLD."memory_mib", NEW."memory_mib", OLD."ceiling_memory_mib", NEW."ceiling_memory_mib");
  NEW."ceiling_disk_gib" := slice_ceiling_after(OLD."disk_gib", NEW."disk_gib", OLD."ceiling_disk_gib", NEW."ceiling_disk_gib");
  NEW."ceiling_network_mbps" := slice_ceiling_after(OLD."network_mbps", NEW."network_mbps", OLD."ceiling_network_mbps", NEW."ceiling_network_mbps");
  NEW."held_cpu_milli" := slice_held_after(OLD."cpu_milli", NEW."cpu_milli", OLD."held_cpu_milli", NEW."held_cpu_milli", NEW."ceiling_cpu_milli", 50);
  NEW."held_memory_mib" := slice_held_after(OLD."memory_mib", NEW."memory_mib", OLD."held_memory_mib", NEW."held_memory_mib", NEW."ceiling_memory_mib", NEW."memory_mib");
  NEW."held_disk_gib" := slice_held_after(OLD."disk_gib", NEW."disk_gib", OLD."held_disk_gib", NEW."held_disk_gib", NEW."ceiling_disk_gib", NEW."disk_gib");
  NEW."held_network_mbps" := slice_held_after(OLD."network_mbps", NEW."network_mbps", OLD."held_network_mbps", NEW."held_network_mbps", NEW."ceiling_network_mbps", 0);
  IF (NEW."held_cpu_milli", NEW."held_memory_mib", NEW."held_disk_gib", NEW."held_network_mbps")
    IS DISTINCT FROM (OLD."held_cpu_milli", OLD."held_memory_mib", OLD."held_disk_gib", OLD."held_network_mbps") THEN
    NEW."held_since" := now();
    NEW."spec_generation" := nextval('"slice_spec_generation"');
  ELSIF (NEW."host", NEW."port", NEW."certificate") IS DISTINCT FROM (OLD."host", OLD."port", OLD."certificate") THEN
    NEW."spec_generation" := nextval('"slice_spec_generation"');
  END IF;
  RETURN NEW;
END $$;

CREATE OR REPLACE FUNCTION ledger_slices_come() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  odd RECORD;
  moment TIMESTAMPTZ;
BEGIN
  -- One lock per node orders all that is given of it, whatever the class.
  PERFORM 1 FROM "inventory" WHERE "node_id" IN (SELECT "node_id" FROM "come") ORDER BY "node_id", "class" FOR UPDATE;

  SELECT c."node_id" INTO odd FROM "come" c
    WHERE EXISTS (SELECT FROM "slice" s WHERE s."node_id" = c."node_id" AND s."exclusive" AND s."drvm_id" <> c."drvm_id")
      OR (c."exclusive" AND EXISTS (SELECT FROM "slice" s WHERE s."node_id" = c."node_id" AND s."drvm_id" <> c."drvm_id"))
    LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION 'node % is exclusive to a DRVM, or cannot become so', odd."node_id" USING ERRCODE = 'DR002';
  END IF;

  -- A guarantee comes before loans of CPU and network: those that stand in its way end in the same transaction.
  FOR odd IN
    SELECT d."node_id", d."class" FROM (
      SELECT c."node_id", given."class", sum(given."used") AS "used", sum(given."held") AS "held" FROM "come" c,
        LATERAL (VALUES ('cpuMilli'::"resource_class", c."charged_cpu_milli", c."charged_held_cpu_milli"),
          ('networkMbps', c."network_mbps", c."held_network_mbps")) AS given ("class", "used", "held")
      GROUP BY 1, 2
    ) d JOIN "inventory" i USING ("node_id", "class")
    WHERE d."used" > 0 AND i."held" + d."held" > floor((i."total" - i."reserved") * i."allocation_ratio")
      AND i."used" + d."used" <= floor((i."total" - i."reserved") * i."allocation_ratio")
    ORDER BY 1, 2
  LOOP
    IF odd."class" = 'cpuMilli' THEN
      UPDATE "slice" SET "held_cpu_milli" = "cpu_milli"
        WHERE "node_id" = odd."node_id" AND "charged_held_cpu_milli" > "charged_cpu_milli" AND "id" NOT IN (SELECT "id" FROM "come");
    ELSE
      UPDATE "slice" SET "held_network_mbps" = "network_mbps"
        WHERE "node_id" = odd."node_id" AND "held_network_mbps" > "network_mbps" AND "id" NOT IN (SELECT "id" FROM "come");
    END IF;
  END LOOP;

  SELECT d."node_id", d."class", d."used", d."held", coalesce(i."used", 0) AS "used_now", coalesce(i."held", 0) AS "held_now",
      coalesce(floor((i."total" - i."reserved") * i."allocation_ratio"), 0) AS "capacity",
      d."used" > 0 AND (i."node_id" IS NULL OR i."used" + d."used" > floor((i."total" - i."reserved") * i."allocation_ratio"))
        AS "is_given_too_much"
    INTO odd
    FROM (
      SELECT c."node_id", given."class", sum(given."used") AS "used", sum(given."held") AS "held" FROM "come" c,
        LATERAL (VALUES ('cpuMilli'::"resource_class", c."charged_cpu_milli", c."charged_held_cpu_milli"),
          ('memoryMiB', c."charged_memory_mib", c."charged_held_memory_mib"), ('diskGiB', c."disk_gib", c."held_disk_gib"),
          ('networkMbps', c."network_mbps", c."held_network_mbps")) AS given ("class", "used", "held")
      GROUP BY 1, 2
    ) d LEFT JOIN "inventory" i USING ("node_id", "class")
    WHERE (d."used" > 0 AND (i."node_id" IS NULL OR i."used" + d."used" > floor((i."total" - i."reserved") * i."allocation_ratio")))
      OR (d."held" > 0 AND (i."node_id" IS NULL OR i."held" + d."held" > floor((i."total" - i."reserved") * i."allocation_ratio")))
    ORDER BY 8 DESC, 1, 2 LIMIT 1;
  IF FOUND AND odd."is_given_too_much" THEN
    RAISE EXCEPTION 'node % cannot give % more of %: % of % are given',
      odd."node_id", odd."used", odd."class", odd."used_now", odd."capacity" USING ERRCODE = 'DR001';
  ELSIF FOUND THEN
    RAISE EXCEPTION 'node % cannot let % more of % be held: % of % are held',
      odd."node_id", odd."held", odd."class", odd."held_now", odd."capacity" USING ERRCODE = 'DR001';
  END IF;

  SELECT c."node_id", given."class", given."amount", i."step" INTO odd FROM "come" c,
    LATERAL (VALUES ('cpuMilli'::"resource_class", c."cpu_milli"), ('memoryMiB', c."memory_mib"),
      ('diskGiB', c."disk_gib"), ('networkMbps', c."network_mbps")) AS given ("class", "amount"), "inventory" i
    WHERE i."node_id" = c."node_id" AND i."class" = given."class" AND i."step" > 1 AND given."amount" % i."step" <> 0
    LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION '% of % is not a multiple of %, the step of node %', odd."amount", odd."class", odd."step", odd."node_id"
      USING ERRCODE = 'DR004';
  END IF;
  SELECT c."node_id" INTO odd FROM "come" c WHERE EXISTS (
      SELECT FROM "drvm_affinity" a JOIN "slice" s ON s."drvm_id" = a."other_id" AND s."node_id" = c."node_id"
      WHERE a."drvm_id" = c."drvm_id" AND a."kind" = 'apart'
    ) OR EXISTS (
      SELECT FROM "drvm_affinity" a JOIN "slice" s ON s."drvm_id" = a."drvm_id" AND s."node_id" = c."node_id"
      WHERE a."other_id" = c."drvm_id" AND a."kind" = 'apart'
    ) LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION 'node % holds a DRVM that this one is to be apart from', odd."node_id" USING ERRCODE = 'DR005';
  END IF;

  UPDATE "inventory" i SET "used" = i."used" + d."used", "held" = i."held" + d."held",
      "generation" = i."generation" + CASE WHEN d."used" > 0 THEN d."slices" ELSE 0 END
    FROM (
      SELECT c."node_id", given."class", sum(given."used")::integer AS "used", sum(given."held")::integer AS "held",
        count(*)::integer AS "slices"
      FROM "come" c,
        LATERAL (VALUES ('cpuMilli'::"resource_class", c."charged_cpu_milli", c."charged_held_cpu_milli"),
          ('memoryMiB', c."charged_memory_mib", c."charged_held_memory_mib"), ('diskGiB', c."disk_gib", c."held_disk_gib"),
          ('networkMbps', c."network_mbps", c."held_network_mbps")) AS given ("class", "used", "held")
      GROUP BY 1, 2
    ) d
    WHERE i."node_id" = d."node_id" AND i."class" = d."class" AND (d."used" > 0 OR d."held" > 0);

  moment := date_trunc('milliseconds', clock_timestamp());
  INSERT INTO "usage_span" ("slice_id", "tenant_id", "tenant", "drvm_id", "drvm", "node_id", "node",
    "cpu_milli", "memory_mib", "disk_gib", "network_mbps", "from_at")
  SELECT c."id", c."tenant_id", t."name", c."drvm_id", d."name", c."node_id", n."name",
    c."charged_cpu_milli", c."charged_memory_mib", c."disk_gib", c."network_mbps", moment
  FROM "come" c JOIN "tenant" t ON t."id" = c."tenant_id" JOIN "drvm" d ON d."id" = c."drvm_id"
    JOIN "node" n ON n."id" = c."node_id";
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION ledger_slices_go() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  moment TIMESTAMPTZ := date_trunc('milliseconds', clock_timestamp());
BEGIN
  PERFORM 1 FROM "inventory" WHERE "node_id" IN (SELECT "node_id" FROM "gone") ORDER BY "node_id", "class" FOR UPDATE;
  UPDATE "inventory" i SET "used" = i."used" - d."used", "held" = i."held" - d."held",
      "generation" = i."generation" + CASE WHEN d."used" > 0 THEN d."slices" ELSE 0 END
    FROM (
      SELECT g."node_id", given."class", sum(given."used")::integer AS "used", sum(given."held")::integer AS "held",
        count(*)::integer AS "slices"
      FROM "gone" g,
        LATERAL (VALUES ('cpuMilli'::"resource_class", g."charged_cpu_milli", g."charged_held_cpu_milli"),
          ('memoryMiB', g."charged_memory_mib", g."charged_held_memory_mib"), ('diskGiB', g."disk_gib", g."held_disk_gib"),
          ('networkMbps', g."network_mbps", g."held_network_mbps")) AS given ("class", "used", "held")
      GROUP BY 1, 2
    ) d
    WHERE i."node_id" = d."node_id" AND i."class" = d."class" AND (d."used" > 0 OR d."held" > 0);
  UPDATE "usage_span" u SET "to_at" = greatest(u."from_at", moment)
    FROM "gone" g WHERE u."slice_id" = g."id" AND u."to_at" IS NULL;
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION ledger_slice_changed() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  IF TG_OP = 'UPDATE' AND NEW."node_id" <> OLD."node_id" THEN
    RAISE EXCEPTION 'a slice stays on its node' USING ERRCODE = 'DR003';
  END IF;
  IF TG_OP <> 'DELETE' THEN
    -- One lock per node orders all that is given of it, whatever the class.
    PERFORM 1 FROM "inventory" WHERE "node_id" = NEW."node_id" ORDER BY "class" FOR UPDATE;
    IF EXISTS (
      SELECT FROM "slice" s WHERE s."node_id" = NEW."node_id" AND s."drvm_id" <> NEW."drvm_id"
        AND (s."exclusive" OR NEW."exclusive")
    ) THEN
      RAISE EXCEPTION 'node % is exclusive to a DRVM, or cannot become so', NEW."node_id" USING ERRCODE = 'DR002';
    END IF;
  END IF;
  IF TG_OP = 'INSERT' THEN
    PERFORM ledger_give(NEW."node_id", 'cpuMilli', NEW."charged_cpu_milli");
    PERFORM ledger_give(NEW."node_id", 'memoryMiB', NEW."charged_memory_mib");
    PERFORM ledger_give(NEW."node_id", 'diskGiB', NEW."disk_gib");
    PERFORM ledger_give(NEW."node_id", 'networkMbps', NEW."network_mbps");
  ELSIF TG_OP = 'UPDATE' THEN
    PERFORM ledger_give(NEW."node_id", 'cpuMilli', NEW."charged_cpu_milli" - OLD."charged_cpu_milli");
    PERFORM ledger_give(NEW."node_id", 'memoryMiB', NEW."charged_memory_mib" - OLD."charged_memory_mib");
    PERFORM ledger_give(NEW."node_id", 'diskGiB', NEW."disk_gib" - OLD."disk_gib");
    PERFORM ledger_give(NEW."node_id", 'networkMbps', NEW."network_mbps" - OLD."network_mbps");
  ELSE
    PERFORM ledger_give(OLD."node_id", 'cpuMilli', -OLD."charged_cpu_milli");
    PERFORM ledger_give(OLD."node_id", 'memoryMiB', -OLD."charged_memory_mib");
    PERFORM ledger_give(OLD."node_id", 'diskGiB', -OLD."disk_gib");
    PERFORM ledger_give(OLD."node_id", 'networkMbps', -OLD."network_mbps");
  END IF;
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION ledger_slice_held() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  before "slice"%ROWTYPE;
  gained BOOLEAN := false;
BEGIN
  IF TG_OP = 'DELETE' THEN
    PERFORM ledger_hold(OLD."node_id", 'cpuMilli', -OLD."charged_held_cpu_milli");
    PERFORM ledger_hold(OLD."node_id", 'memoryMiB', -OLD."charged_held_memory_mib");
    PERFORM ledger_hold(OLD."node_id", 'diskGiB', -OLD."held_disk_gib");
    PERFORM ledger_hold(OLD."node_id", 'networkMbps', -OLD."held_network_mbps");
    RETURN NULL;
  END IF;
  PERFORM 1 FROM "inventory" WHERE "node_id" = NEW."node_id" ORDER BY "class" FOR UPDATE;
  IF TG_OP = 'INSERT' THEN
    before."charged_cpu_milli" := 0; before."network_mbps" := 0;
    before."charged_held_cpu_milli" := 0; before."charged_held_memory_mib" := 0; before."held_disk_gib" := 0; before."held_network_mbps" := 0;
  ELSE
    before := OLD;
  END IF;
  IF NEW."charged_cpu_milli" > before."charged_cpu_milli" AND EXISTS (
    SELECT FROM "inventory" i WHERE i."node_id" = NEW."node_id" AND i."class" = 'cpuMilli'
      AND i."held" + NEW."charged_held_cpu_milli" - before."charged_held_cpu_milli" > floor((i."total" - i."reserved") * i."allocation_ratio")
  ) THEN
    UPDATE "slice" SET "held_cpu_milli" = "cpu_milli"
      WHERE "node_id" = NEW."node_id" AND "id" <> NEW."id" AND "charged_held_cpu_milli" > "charged_cpu_milli";
  END IF;
  IF NEW."network_mbps" > before."network_mbps" AND EXISTS (
    SELECT FROM "inventory" i WHERE i."node_id" = NEW."node_id" AND i."class" = 'networkMbps'
      AND i."held" + NEW."held_network_mbps" - before."held_network_mbps" > floor((i."total" - i."reserved") * i."allocation_ratio")
  ) THEN
    UPDATE "slice" SET "held_network_mbps" = "network_mbps"
      WHERE "node_id" = NEW."node_id" AND "id" <> NEW."id" AND "held_network_mbps" > "network_mbps";
  END IF;
  PERFORM ledger_hold(NEW."node_id", 'cpuMilli', NEW."charged_held_cpu_milli" - before."charged_held_cpu_milli");
  PERFORM ledger_hold(NEW."node_id", 'memoryMiB', NEW."charged_held_memory_mib" - before."charged_held_memory_mib");
  PERFORM ledger_hold(NEW."node_id", 'diskGiB', NEW."held_disk_gib" - before."held_disk_gib");
  PERFORM ledger_hold(NEW."node_id", 'networkMbps', NEW."held_network_mbps" - before."held_network_mbps");
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION usage_slice_changed() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  moment TIMESTAMPTZ := date_trunc('milliseconds', clock_timestamp());
BEGIN
  IF TG_OP = 'UPDATE' AND (NEW."node_id", NEW."charged_cpu_milli", NEW."charged_memory_mib", NEW."disk_gib", NEW."network_mbps")
    IS NOT DISTINCT FROM (OLD."node_id", OLD."charged_cpu_milli", OLD."charged_memory_mib", OLD."disk_gib", OLD."network_mbps") THEN
    RETURN NULL;
  END IF;
  IF TG_OP <> 'INSERT' THEN
    UPDATE "usage_span" SET "to_at" = greatest("from_at", moment)
      WHERE "slice_id" = OLD."id" AND "to_at" IS NULL RETURNING "to_at" INTO moment;
    moment := coalesce(moment, date_trunc('milliseconds', clock_timestamp()));
  END IF;
  IF TG_OP <> 'DELETE' THEN
    INSERT INTO "usage_span" ("slice_id", "tenant_id", "tenant", "drvm_id", "drvm", "node_id", "node",
      "cpu_milli", "memory_mib", "disk_gib", "network_mbps", "from_at")
    SELECT NEW."id", NEW."tenant_id", t."name", NEW."drvm_id", d."name", NEW."node_id", n."name",
      NEW."charged_cpu_milli", NEW."charged_memory_mib", NEW."disk_gib", NEW."network_mbps", moment
    FROM "tenant" t, "drvm" d, "node" n WHERE t."id" = NEW."tenant_id" AND d."id" = NEW."drvm_id" AND n."id" = NEW."node_id";
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER "slice_ledger_amounts" ON "slice";
CREATE TRIGGER "slice_ledger_amounts"
  AFTER UPDATE OF "node_id", "cpu_milli", "memory_mib", "disk_gib", "network_mbps", "exclusive", "is_released" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION ledger_slice_changed();
DROP TRIGGER "slice_loans_amounts" ON "slice";
CREATE TRIGGER "slice_loans_amounts" AFTER UPDATE OF
  "cpu_milli", "memory_mib", "disk_gib", "network_mbps",
  "ceiling_cpu_milli", "ceiling_memory_mib", "ceiling_disk_gib", "ceiling_network_mbps",
  "held_cpu_milli", "held_memory_mib", "held_disk_gib", "held_network_mbps", "is_released" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION ledger_slice_held();
DROP TRIGGER "slice_usage_amounts" ON "slice";
CREATE TRIGGER "slice_usage_amounts"
  AFTER UPDATE OF "node_id", "cpu_milli", "memory_mib", "disk_gib", "network_mbps", "is_released" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION usage_slice_changed();

-- In `ledger_create`, the quota counts what is charged.
DO $$
DECLARE
  before TEXT := pg_get_functiondef('ledger_create'::regproc);
  after TEXT := replace(replace(before, 'sum("cpu_milli")', 'sum("charged_cpu_milli")'),
    'sum("memory_mib")', 'sum("charged_memory_mib")');
BEGIN
  ASSERT length(after) = length(before) + 2 * length('charged_'), 'ledger_create is not as it was written';
  EXECUTE after;
END $$;
