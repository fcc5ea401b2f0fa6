-- A linux DRVM has a number, which determines its host uids and its private network; a department needs permission for that kind.
ALTER TABLE "tenant" ADD COLUMN "allowed_dvos" TEXT[] NOT NULL DEFAULT '{}';

ALTER TABLE "drvm"
  ADD COLUMN "linux_number" INTEGER CHECK ("linux_number" BETWEEN 0 AND 12287),
  ADD CONSTRAINT "drvm_linux_has_number" CHECK (("dvos" = 'linux') = ("linux_number" IS NOT NULL));
CREATE UNIQUE INDEX "drvm_linux_number_key" ON "drvm" ("linux_number");

ALTER TABLE "quarantined_copy" ADD COLUMN "linux_number" INTEGER;

-- The choice is random because a sequence would be wound back by a restore of the database, and would then repeat
-- exactly the numbers of the DRVMs that wait for adoption on nodes which have not reported yet.
CREATE FUNCTION drvm_linux_number() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('drvs.linux-numbers'));
  SELECT "number" INTO NEW."linux_number" FROM (
    SELECT generate_series(0, 12287) AS "number"
    EXCEPT SELECT "linux_number" FROM "drvm" WHERE "linux_number" IS NOT NULL
    EXCEPT SELECT "linux_number" FROM "quarantined_copy"
  ) free ORDER BY random() LIMIT 1;
  IF NOT FOUND THEN RAISE EXCEPTION 'all numbers of linux DRVMs are taken' USING ERRCODE = 'DR007'; END IF;
  RETURN NEW;
END $$;
CREATE TRIGGER "drvm_linux_number" BEFORE INSERT ON "drvm"
  FOR EACH ROW WHEN (NEW."dvos" = 'linux' AND NEW."linux_number" IS NULL) EXECUTE FUNCTION drvm_linux_number();

-- The limit of /home is the disk of all slices, and is in the spec of each.
CREATE FUNCTION slice_disk_specified() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE "slice" s SET "spec_generation" = nextval('"slice_spec_generation"') FROM "drvm" d
    WHERE d."id" = OLD."drvm_id" AND d."linux_number" IS NOT NULL AND s."drvm_id" = d."id" AND s."id" <> OLD."id";
  RETURN NULL;
END $$;
CREATE TRIGGER "slice_disk_changed" AFTER UPDATE OF "disk_gib", "held_disk_gib" ON "slice"
  FOR EACH ROW WHEN (OLD."held_disk_gib" <> NEW."held_disk_gib") EXECUTE FUNCTION slice_disk_specified();
CREATE TRIGGER "slice_disk_removed" AFTER DELETE ON "slice"
  FOR EACH ROW WHEN (OLD."held_disk_gib" > 0) EXECUTE FUNCTION slice_disk_specified();
