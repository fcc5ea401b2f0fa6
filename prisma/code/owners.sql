-- Owners of private DRVMs, and the columns by which policies and lists find the rows that name such a DRVM.

-- A creation, a restore and an adoption name the owner in `request`, as `ownerId`. An id that is no user of the
-- department makes the DRVM private without an owner. A DRVM that is private already keeps its owner.
CREATE FUNCTION drvm_take_owner() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  IF NOT NEW."is_private" THEN
    NEW."is_private" := true;
    NEW."owner_id" := (SELECT "id" FROM "app_user"
      WHERE "id" = (NEW."request" ->> 'ownerId')::uuid AND "tenant_id" = NEW."tenant_id" FOR SHARE);
  END IF;
  NEW."request" := NEW."request" - 'ownerId';
  RETURN NEW;
END $$;

CREATE TRIGGER "drvm_owner_requested" BEFORE INSERT OR UPDATE OF "request" ON "drvm"
  FOR EACH ROW WHEN (NEW."request" ? 'ownerId') EXECUTE FUNCTION drvm_take_owner();

-- Copies the owner to `private_drvm`, which outlives the DRVM, as its events, operations and backups do.
CREATE FUNCTION drvm_record_privacy() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  IF NEW."is_private" THEN
    INSERT INTO "private_drvm" VALUES (NEW."id", NEW."tenant_id", NEW."owner_id")
      ON CONFLICT ("drvm_id") DO UPDATE SET "tenant_id" = NEW."tenant_id", "owner_id" = NEW."owner_id";
  ELSE
    DELETE FROM "private_drvm" WHERE "drvm_id" = NEW."id";
    DELETE FROM "drvm_share" WHERE "drvm_id" = NEW."id";
  END IF;
  RETURN NULL;
END $$;

CREATE TRIGGER "drvm_created_private" AFTER INSERT ON "drvm"
  FOR EACH ROW WHEN (NEW."is_private") EXECUTE FUNCTION drvm_record_privacy();
CREATE TRIGGER "drvm_privacy_changed" AFTER UPDATE ON "drvm" FOR EACH ROW
  WHEN (NEW."is_private" <> OLD."is_private" OR NEW."owner_id" IS DISTINCT FROM OLD."owner_id")
  EXECUTE FUNCTION drvm_record_privacy();

-- A queued request for a private DRVM is listed in `private_drvm` under the request's id.
CREATE FUNCTION request_record_privacy() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO "private_drvm"
    VALUES (NEW."id", NEW."tenant_id", (SELECT "id" FROM "app_user" WHERE "id"::text = NEW."input" ->> 'owner'));
  RETURN NULL;
END $$;

CREATE TRIGGER "request_created_private" AFTER INSERT ON "waiting_request"
  FOR EACH ROW WHEN (NEW."input" ? 'owner') EXECUTE FUNCTION request_record_privacy();

-- The DRVMs that an operation's texts may name.
CREATE FUNCTION operation_drvms(operation "operation") RETURNS UUID[]
LANGUAGE plpgsql STABLE SET search_path FROM CURRENT AS $$
BEGIN
  IF operation."drvm_id" IS NOT NULL THEN RETURN ARRAY[operation."drvm_id"]; END IF;
  RETURN coalesce(
    (SELECT "drvm_ids" FROM "plan" WHERE "id"::text = operation."params" ->> 'plan'),
    ARRAY(SELECT "drvm_id" FROM "backup" WHERE "id"::text = operation."params" ->> 'backup' AND "drvm_id" IS NOT NULL));
END $$;

-- Stores them in `drvm_ids`, because `drvm_id` is cleared when its DRVM is deleted.
CREATE FUNCTION operation_record_drvms() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  NEW."drvm_ids" := operation_drvms(NEW);
  RETURN NEW;
END $$;

CREATE TRIGGER "operation_about_drvms" BEFORE INSERT ON "operation"
  FOR EACH ROW EXECUTE FUNCTION operation_record_drvms();

-- Sets `private_id` to one of the private DRVMs that a row names, so that a member's lists can use an index. It grants
-- nothing, and is null in rows that were written before their DRVM became private. By its name, `operation_private`
-- fires after `operation_about_drvms`.
CREATE FUNCTION row_take_private() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  SELECT "drvm_id" INTO NEW."private_id" FROM "private_drvm"
    WHERE "drvm_id" = ANY (NEW."drvm_ids" || NEW."drvm_id") LIMIT 1;
  RETURN NEW;
END $$;

CREATE TRIGGER "operation_private" BEFORE INSERT ON "operation" FOR EACH ROW EXECUTE FUNCTION row_take_private();
CREATE TRIGGER "event_private" BEFORE INSERT ON "event" FOR EACH ROW EXECUTE FUNCTION row_take_private();

-- Clears `private_id` when a DRVM stops being private.
CREATE FUNCTION drvm_opened() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE "operation" SET "private_id" = NULL WHERE "tenant_id" = OLD."tenant_id" AND "private_id" = OLD."drvm_id";
  UPDATE "event" SET "private_id" = NULL WHERE "tenant_id" = OLD."tenant_id" AND "private_id" = OLD."drvm_id";
  RETURN NULL;
END $$;

CREATE TRIGGER "private_drvm_opened" AFTER DELETE ON "private_drvm" FOR EACH ROW EXECUTE FUNCTION drvm_opened();

-- A user who changes department loses their groups, shares and DRVMs. The DRVMs stay private.
CREATE FUNCTION user_left_tenant() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  DELETE FROM "group_member" WHERE "user_id" = NEW."id";
  DELETE FROM "drvm_share" WHERE "user_id" = NEW."id";
  UPDATE "drvm" SET "owner_id" = NULL WHERE "owner_id" = NEW."id";
  UPDATE "private_drvm" SET "owner_id" = NULL WHERE "owner_id" = NEW."id";
  RETURN NULL;
END $$;

CREATE TRIGGER "user_changed_tenant" AFTER UPDATE OF "tenant_id" ON "app_user"
  FOR EACH ROW WHEN (NEW."tenant_id" IS DISTINCT FROM OLD."tenant_id") EXECUTE FUNCTION user_left_tenant();

-- A user who changes department leaves their courses.
CREATE FUNCTION user_left_courses() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  DELETE FROM "course_member" WHERE "user_id" = NEW."id";
  DELETE FROM "course_staff" WHERE "user_id" = NEW."id";
  RETURN NULL;
END $$;

CREATE TRIGGER "user_left_courses" AFTER UPDATE OF "tenant_id" ON "app_user"
  FOR EACH ROW WHEN (NEW."tenant_id" IS DISTINCT FROM OLD."tenant_id") EXECUTE FUNCTION user_left_courses();
