-- Usage accounting and telemetry.

-- Closes a slice's usage span and opens another when its amounts change. ledger.sql handles inserted and deleted
-- slices.
CREATE FUNCTION usage_slice_changed() RETURNS trigger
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

CREATE TRIGGER "slice_usage_amounts"
  AFTER UPDATE OF "node_id", "cpu_milli", "memory_mib", "disk_gib", "network_mbps", "is_released" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION usage_slice_changed();

-- Records the course of a DRVM, because its seat forgets the DRVM when that is deleted.
CREATE FUNCTION usage_record_course() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO "usage_course" SELECT NEW."drvm_id", c."tenant_id", c."name" FROM "course" c WHERE c."id" = NEW."course_id"
    ON CONFLICT ("drvm_id") DO UPDATE SET "course" = EXCLUDED."course";
  RETURN NULL;
END $$;

CREATE TRIGGER "course_seat_usage" AFTER INSERT OR UPDATE OF "drvm_id" ON "course_seat"
  FOR EACH ROW WHEN (NEW."drvm_id" IS NOT NULL) EXECUTE FUNCTION usage_record_course();

-- Creates the partitions of `parent` from the one before `moment` to `ahead` after it, and drops those that ended by
-- `keep_from`.
CREATE FUNCTION telemetry_cut(parent TEXT, moment TIMESTAMPTZ, width INTERVAL, ahead INTEGER, keep_from TIMESTAMPTZ, logged BOOLEAN)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  begins TIMESTAMPTZ;
  part TEXT;
BEGIN
  FOR number IN -1 .. ahead LOOP
    begins := date_bin(width, moment, 'epoch'::timestamptz) + number * width;
    part := parent || '_' || extract(epoch FROM begins)::bigint;
    IF to_regclass(quote_ident(part)) IS NULL THEN
      EXECUTE format('CREATE %s TABLE %I PARTITION OF %I FOR VALUES FROM (%L) TO (%L)',
        CASE WHEN logged THEN '' ELSE 'UNLOGGED' END, part, parent, begins, begins + width);
    END IF;
  END LOOP;
  FOR part IN
    SELECT c.relname FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
    WHERE i.inhparent = quote_ident(parent)::regclass
      AND to_timestamp(substring(c.relname FROM '_(\d+)$')::bigint) + width <= keep_from
  LOOP
    EXECUTE format('DROP TABLE %I', part);
  END LOOP;
END $$;
