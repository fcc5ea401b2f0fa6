-- The DRVMs of a restricted member lack the writable site folders, so their nodes need a new spec when a restriction changes.

CREATE FUNCTION restriction_changed() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE "slice" SET "spec_generation" = nextval('"slice_spec_generation"')
    WHERE "drvm_id" IN (SELECT "id" FROM "drvm" WHERE "owner_id" = NEW."id" AND "linux_number" IS NOT NULL);
  RETURN NULL;
END $$;
CREATE TRIGGER "restriction_changed" AFTER UPDATE OF "restricted", "role" ON "app_user" FOR EACH ROW
  WHEN ((NEW."restricted" AND NEW."role" = 'member') <> (OLD."restricted" AND OLD."role" = 'member'))
  EXECUTE FUNCTION restriction_changed();
