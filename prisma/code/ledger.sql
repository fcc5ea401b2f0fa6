-- The ledger: these triggers keep each node's `inventory` equal to the sum of its slices, and refuse overallocation.
-- `used` is the sum of the guarantees. `held` is the sum of the current limits, which loans raise and lower. Both count
-- the `charged_*` columns of a slice, which leave out released CPU and memory, and disk in a storage pool.
--
-- Inserts and deletes are handled once per statement, and updates once per row. A rule must be changed in both places.
-- The row-level functions also have branches for INSERT and DELETE, which no trigger reaches.
--
-- SQLSTATEs: DR001 capacity exceeded, DR002 exclusivity violated, DR003 forbidden write, DR004 not a multiple of the
-- node's step, DR005 anti-affinity violated.

-- Checks and charges the inserted slices, and opens their usage spans. Each inventory row is written once.
CREATE FUNCTION ledger_slices_come() RETURNS trigger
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
          ('memoryMiB', c."charged_memory_mib", c."charged_held_memory_mib"), ('diskGiB', c."charged_disk_gib", c."charged_held_disk_gib"),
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
          ('memoryMiB', c."charged_memory_mib", c."charged_held_memory_mib"), ('diskGiB', c."charged_disk_gib", c."charged_held_disk_gib"),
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

CREATE TRIGGER "slice_ledger_come" AFTER INSERT ON "slice" REFERENCING NEW TABLE AS "come"
  FOR EACH STATEMENT EXECUTE FUNCTION ledger_slices_come();

-- Frees the resources of the deleted slices, and closes their usage spans.
CREATE FUNCTION ledger_slices_go() RETURNS trigger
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
          ('memoryMiB', g."charged_memory_mib", g."charged_held_memory_mib"), ('diskGiB', g."charged_disk_gib", g."charged_held_disk_gib"),
          ('networkMbps', g."network_mbps", g."held_network_mbps")) AS given ("class", "used", "held")
      GROUP BY 1, 2
    ) d
    WHERE i."node_id" = d."node_id" AND i."class" = d."class" AND (d."used" > 0 OR d."held" > 0);
  UPDATE "usage_span" u SET "to_at" = greatest(u."from_at", moment)
    FROM "gone" g WHERE u."slice_id" = g."id" AND u."to_at" IS NULL;
  RETURN NULL;
END $$;

CREATE TRIGGER "slice_ledger_go" AFTER DELETE ON "slice" REFERENCING OLD TABLE AS "gone"
  FOR EACH STATEMENT EXECUTE FUNCTION ledger_slices_go();

-- Locks the node's inventory, checks exclusivity, and charges a change of a slice's guarantee. The trigger names its
-- columns so that heartbeats, which update the measured ones, take no lock.
CREATE FUNCTION ledger_slice_changed() RETURNS trigger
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
    PERFORM ledger_give(NEW."node_id", 'diskGiB', NEW."charged_disk_gib");
    PERFORM ledger_give(NEW."node_id", 'networkMbps', NEW."network_mbps");
  ELSIF TG_OP = 'UPDATE' THEN
    PERFORM ledger_give(NEW."node_id", 'cpuMilli', NEW."charged_cpu_milli" - OLD."charged_cpu_milli");
    PERFORM ledger_give(NEW."node_id", 'memoryMiB', NEW."charged_memory_mib" - OLD."charged_memory_mib");
    PERFORM ledger_give(NEW."node_id", 'diskGiB', NEW."charged_disk_gib" - OLD."charged_disk_gib");
    PERFORM ledger_give(NEW."node_id", 'networkMbps', NEW."network_mbps" - OLD."network_mbps");
  ELSE
    PERFORM ledger_give(OLD."node_id", 'cpuMilli', -OLD."charged_cpu_milli");
    PERFORM ledger_give(OLD."node_id", 'memoryMiB', -OLD."charged_memory_mib");
    PERFORM ledger_give(OLD."node_id", 'diskGiB', -OLD."charged_disk_gib");
    PERFORM ledger_give(OLD."node_id", 'networkMbps', -OLD."network_mbps");
  END IF;
  RETURN NULL;
END $$;

CREATE TRIGGER "slice_ledger_amounts"
  AFTER UPDATE OF "node_id", "cpu_milli", "memory_mib", "disk_gib", "network_mbps", "exclusive", "is_released" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION ledger_slice_changed();

-- Adds `delta` to what a node has guaranteed. A decrease always passes, so that a slice can shrink or leave after its
-- node has lost hardware.
CREATE FUNCTION ledger_give(give_node UUID, give_class "resource_class", delta INTEGER) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  row_now "inventory"%ROWTYPE;
BEGIN
  IF delta = 0 THEN RETURN; END IF;
  UPDATE "inventory" SET "used" = "used" + delta, "generation" = "generation" + 1
    WHERE "node_id" = give_node AND "class" = give_class
      AND (delta < 0 OR "used" + delta <= floor(("total" - "reserved") * "allocation_ratio"));
  IF FOUND THEN RETURN; END IF;
  SELECT * INTO row_now FROM "inventory" WHERE "node_id" = give_node AND "class" = give_class;
  RAISE EXCEPTION 'node % cannot give % more of %: % of % are given',
    give_node, delta, give_class, coalesce(row_now."used", 0), floor((coalesce(row_now."total", 0) - coalesce(row_now."reserved", 0)) * coalesce(row_now."allocation_ratio", 1))
    USING ERRCODE = 'DR001';
END $$;

-- Charges a change of a slice's current limits. A larger guarantee ends the loans of CPU and network that are in its
-- way. Triggers fire in the order of their names, so this runs after `slice_ledger_amounts`.
CREATE FUNCTION ledger_slice_held() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  before "slice"%ROWTYPE;
  gained BOOLEAN := false;
BEGIN
  IF TG_OP = 'DELETE' THEN
    PERFORM ledger_hold(OLD."node_id", 'cpuMilli', -OLD."charged_held_cpu_milli");
    PERFORM ledger_hold(OLD."node_id", 'memoryMiB', -OLD."charged_held_memory_mib");
    PERFORM ledger_hold(OLD."node_id", 'diskGiB', -OLD."charged_held_disk_gib");
    PERFORM ledger_hold(OLD."node_id", 'networkMbps', -OLD."held_network_mbps");
    RETURN NULL;
  END IF;
  PERFORM 1 FROM "inventory" WHERE "node_id" = NEW."node_id" ORDER BY "class" FOR UPDATE;
  IF TG_OP = 'INSERT' THEN
    before."charged_cpu_milli" := 0; before."network_mbps" := 0;
    before."charged_held_cpu_milli" := 0; before."charged_held_memory_mib" := 0; before."charged_held_disk_gib" := 0; before."held_network_mbps" := 0;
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
  PERFORM ledger_hold(NEW."node_id", 'diskGiB', NEW."charged_held_disk_gib" - before."charged_held_disk_gib");
  PERFORM ledger_hold(NEW."node_id", 'networkMbps', NEW."held_network_mbps" - before."held_network_mbps");
  RETURN NULL;
END $$;

CREATE TRIGGER "slice_loans_amounts" AFTER UPDATE OF
  "cpu_milli", "memory_mib", "disk_gib", "network_mbps",
  "ceiling_cpu_milli", "ceiling_memory_mib", "ceiling_disk_gib", "ceiling_network_mbps",
  "held_cpu_milli", "held_memory_mib", "held_disk_gib", "held_network_mbps", "is_released", "loan_memory_mib" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION ledger_slice_held();

-- Adds `delta` to what is held of a node. A decrease always passes.
CREATE FUNCTION ledger_hold(hold_node UUID, hold_class "resource_class", delta INTEGER) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  row_now "inventory"%ROWTYPE;
BEGIN
  IF delta = 0 THEN RETURN; END IF;
  UPDATE "inventory" SET "held" = "held" + delta
    WHERE "node_id" = hold_node AND "class" = hold_class
      AND (delta < 0 OR "held" + delta <= floor(("total" - "reserved") * "allocation_ratio"));
  IF FOUND THEN RETURN; END IF;
  SELECT * INTO row_now FROM "inventory" WHERE "node_id" = hold_node AND "class" = hold_class;
  RAISE EXCEPTION 'node % cannot let % more of % be held: % of % are held',
    hold_node, delta, hold_class, coalesce(row_now."held", 0), floor((coalesce(row_now."total", 0) - coalesce(row_now."reserved", 0)) * coalesce(row_now."allocation_ratio", 1))
    USING ERRCODE = 'DR001';
END $$;

-- Requires each changed guarantee to be a multiple of the node's step.
CREATE FUNCTION slice_rules() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  odd RECORD;
BEGIN
  -- The ledger's own trigger, which comes before by its name, holds the locks of the node.
  SELECT given."class", given."amount", i."step" INTO odd
    FROM (VALUES
      ('cpuMilli'::"resource_class", NEW."cpu_milli", CASE WHEN TG_OP = 'UPDATE' THEN OLD."cpu_milli" END),
      ('memoryMiB', NEW."memory_mib", CASE WHEN TG_OP = 'UPDATE' THEN OLD."memory_mib" END),
      ('diskGiB', NEW."disk_gib", CASE WHEN TG_OP = 'UPDATE' THEN OLD."disk_gib" END),
      ('networkMbps', NEW."network_mbps", CASE WHEN TG_OP = 'UPDATE' THEN OLD."network_mbps" END)
    ) AS given ("class", "amount", "before")
    JOIN "inventory" i ON i."node_id" = NEW."node_id" AND i."class" = given."class"
    WHERE given."amount" IS DISTINCT FROM given."before" AND given."amount" % i."step" <> 0
    LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION '% of % is not a multiple of %, the step of node %', odd."amount", odd."class", odd."step", NEW."node_id"
      USING ERRCODE = 'DR004';
  END IF;
  IF TG_OP = 'INSERT' AND EXISTS (
    SELECT FROM "drvm_affinity" a JOIN "slice" s ON s."node_id" = NEW."node_id"
      WHERE a."kind" = 'apart'
        AND ((a."drvm_id" = NEW."drvm_id" AND s."drvm_id" = a."other_id")
          OR (a."other_id" = NEW."drvm_id" AND s."drvm_id" = a."drvm_id"))
  ) THEN
    RAISE EXCEPTION 'node % holds a DRVM that this one is to be apart from', NEW."node_id" USING ERRCODE = 'DR005';
  END IF;
  RETURN NULL;
END $$;

CREATE TRIGGER "slice_rules_amounts"
  AFTER UPDATE OF "cpu_milli", "memory_mib", "disk_gib", "network_mbps" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION slice_rules();

-- Only triggers may change `inventory.used`.
CREATE FUNCTION ledger_guard_used() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF TG_OP = 'INSERT' THEN
    IF NEW."used" <> 0 THEN
      RAISE EXCEPTION 'a new inventory has given nothing yet' USING ERRCODE = 'DR003';
    END IF;
  ELSIF NEW."used" <> OLD."used" AND pg_trigger_depth() < 2 THEN
    RAISE EXCEPTION 'what a node has given follows from its slices and is not set by hand' USING ERRCODE = 'DR003';
  END IF;
  RETURN NEW;
END $$;

CREATE TRIGGER "inventory_guard_used" BEFORE INSERT OR UPDATE ON "inventory"
  FOR EACH ROW EXECUTE FUNCTION ledger_guard_used();

-- Only triggers may change `inventory.held`.
CREATE FUNCTION ledger_guard_held() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF TG_OP = 'INSERT' THEN
    IF NEW."held" <> 0 THEN
      RAISE EXCEPTION 'of a new inventory nothing is held yet' USING ERRCODE = 'DR003';
    END IF;
  ELSIF NEW."held" <> OLD."held" AND pg_trigger_depth() < 2 THEN
    RAISE EXCEPTION 'what is held of a node follows from its slices and is not set by hand' USING ERRCODE = 'DR003';
  END IF;
  RETURN NEW;
END $$;

CREATE TRIGGER "inventory_guard_held" BEFORE INSERT OR UPDATE ON "inventory"
  FOR EACH ROW EXECUTE FUNCTION ledger_guard_held();
