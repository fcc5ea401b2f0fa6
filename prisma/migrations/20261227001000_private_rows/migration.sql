-- A member's lists find their operations and events by an index, before row-level security checks each one.
-- `private_id` is one of the private DRVMs that a row names. It only narrows the search, and grants nothing: it is null
-- in rows that were written before their DRVM became private.
ALTER TABLE "operation" ADD COLUMN "private_id" UUID;
ALTER TABLE "event" ADD COLUMN "private_id" UUID;

CREATE FUNCTION row_take_private() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  SELECT "drvm_id" INTO NEW."private_id" FROM "private_drvm"
    WHERE "drvm_id" = ANY (NEW."drvm_ids" || NEW."drvm_id") LIMIT 1;
  RETURN NEW;
END $$;
-- By its name it comes after `operation_about_drvms`.
CREATE TRIGGER "operation_private" BEFORE INSERT ON "operation" FOR EACH ROW EXECUTE FUNCTION row_take_private();
CREATE TRIGGER "event_private" BEFORE INSERT ON "event" FOR EACH ROW EXECUTE FUNCTION row_take_private();

CREATE FUNCTION drvm_opened() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE "operation" SET "private_id" = NULL WHERE "tenant_id" = OLD."tenant_id" AND "private_id" = OLD."drvm_id";
  UPDATE "event" SET "private_id" = NULL WHERE "tenant_id" = OLD."tenant_id" AND "private_id" = OLD."drvm_id";
  RETURN NULL;
END $$;
CREATE TRIGGER "private_drvm_opened" AFTER DELETE ON "private_drvm" FOR EACH ROW EXECUTE FUNCTION drvm_opened();

CREATE INDEX "operation_private" ON "operation" ("tenant_id", "private_id", "id");
CREATE INDEX "event_private" ON "event" ("tenant_id", "private_id", "id");
