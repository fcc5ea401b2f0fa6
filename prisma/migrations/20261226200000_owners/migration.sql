-- Owners, groups and shares: a DRVM with an owner, and every row that names it, is hidden from the other members.

CREATE TABLE "user_group" (
  "id" UUID PRIMARY KEY,
  "tenant_id" UUID NOT NULL REFERENCES "tenant" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "name" TEXT NOT NULL,
  "generation" INTEGER NOT NULL DEFAULT 1,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now()
);
CREATE UNIQUE INDEX "user_group_tenant_id_name_key" ON "user_group" ("tenant_id", "name");

CREATE TABLE "group_member" (
  "group_id" UUID NOT NULL REFERENCES "user_group" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "user_id" UUID NOT NULL REFERENCES "app_user" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  PRIMARY KEY ("group_id", "user_id")
);
CREATE INDEX "group_member_user" ON "group_member" ("user_id");

-- What each member may own. A department with a row lets its members create DRVMs from its templates.
CREATE TABLE "personal_quota" (
  "tenant_id" UUID PRIMARY KEY REFERENCES "tenant" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "drvms" INTEGER NOT NULL CHECK ("drvms" > 0),
  "cpu_milli" INTEGER,
  "memory_mib" INTEGER,
  "disk_gib" INTEGER
);

-- A DRVM stays private when its owner is gone: then only its shares and the administrators reach it.
ALTER TABLE "drvm"
  ADD COLUMN "is_private" BOOLEAN NOT NULL DEFAULT false,
  ADD COLUMN "owner_id" UUID REFERENCES "app_user" ("id") ON DELETE SET NULL ON UPDATE CASCADE,
  ADD CONSTRAINT "drvm_owned_is_private" CHECK ("is_private" OR "owner_id" IS NULL);
CREATE INDEX "drvm_owner" ON "drvm" ("owner_id") WHERE "owner_id" IS NOT NULL;
CREATE INDEX "drvm_open" ON "drvm" ("tenant_id", "id") WHERE NOT "is_private";

-- A copy of those two columns that outlives the DRVM, as its events, operations and backups do. A queued request for a
-- private DRVM is listed under the request's id.
CREATE TABLE "private_drvm" (
  "drvm_id" UUID PRIMARY KEY,
  "tenant_id" UUID NOT NULL REFERENCES "tenant" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "owner_id" UUID REFERENCES "app_user" ("id") ON DELETE SET NULL ON UPDATE CASCADE
);
CREATE INDEX "private_drvm_owner" ON "private_drvm" ("owner_id");

CREATE TABLE "drvm_share" (
  "id" UUID PRIMARY KEY,
  "drvm_id" UUID NOT NULL REFERENCES "drvm" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "user_id" UUID REFERENCES "app_user" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "group_id" UUID REFERENCES "user_group" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "access" TEXT NOT NULL CHECK ("access" IN ('view', 'use', 'manage')),
  CONSTRAINT "drvm_share_one_grantee" CHECK (num_nonnulls("user_id", "group_id") = 1),
  UNIQUE NULLS NOT DISTINCT ("drvm_id", "user_id", "group_id")
);
CREATE INDEX "drvm_share_user" ON "drvm_share" ("user_id") WHERE "user_id" IS NOT NULL;
CREATE INDEX "drvm_share_group" ON "drvm_share" ("group_id") WHERE "group_id" IS NOT NULL;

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

CREATE FUNCTION request_record_privacy() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  INSERT INTO "private_drvm"
    VALUES (NEW."id", NEW."tenant_id", (SELECT "id" FROM "app_user" WHERE "id"::text = NEW."input" ->> 'owner'));
  RETURN NULL;
END $$;
CREATE TRIGGER "request_created_private" AFTER INSERT ON "waiting_request"
  FOR EACH ROW WHEN (NEW."input" ? 'owner') EXECUTE FUNCTION request_record_privacy();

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

-- `drvm_ids`: the DRVMs that a row's texts may name. `operation.drvm_id` is cleared when its DRVM is deleted.
ALTER TABLE "plan" ADD COLUMN "drvm_ids" UUID[] NOT NULL DEFAULT '{}';
ALTER TABLE "operation" ADD COLUMN "drvm_ids" UUID[] NOT NULL DEFAULT '{}';
ALTER TABLE "event" ADD COLUMN "drvm_ids" UUID[] NOT NULL DEFAULT '{}';
ALTER TABLE "alert" ADD COLUMN "drvm_id" UUID;

CREATE FUNCTION operation_drvms(operation "operation") RETURNS UUID[]
LANGUAGE plpgsql STABLE SET search_path FROM CURRENT AS $$
BEGIN
  IF operation."drvm_id" IS NOT NULL THEN RETURN ARRAY[operation."drvm_id"]; END IF;
  RETURN coalesce(
    (SELECT "drvm_ids" FROM "plan" WHERE "id"::text = operation."params" ->> 'plan'),
    ARRAY(SELECT "drvm_id" FROM "backup" WHERE "id"::text = operation."params" ->> 'backup' AND "drvm_id" IS NOT NULL));
END $$;
CREATE FUNCTION operation_record_drvms() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  NEW."drvm_ids" := operation_drvms(NEW);
  RETURN NEW;
END $$;
CREATE TRIGGER "operation_about_drvms" BEFORE INSERT ON "operation"
  FOR EACH ROW EXECUTE FUNCTION operation_record_drvms();

-- Existing DRVMs may be given an owner later.
UPDATE "plan" p SET "drvm_ids" = ARRAY(SELECT "id" FROM "drvm" WHERE "tenant_id" = p."tenant_id")
  WHERE "tenant_id" IS NOT NULL;
UPDATE "operation" o SET "drvm_ids" = operation_drvms(o) WHERE "tenant_id" IS NOT NULL;
UPDATE "alert" a SET "drvm_id" = d."id" FROM "drvm" d JOIN "tenant" t ON t."id" = d."tenant_id"
  WHERE a."subject" = 'drvm/' || t."name" || '/' || d."name";
UPDATE "event" e SET "drvm_ids" = ARRAY[d."id"] FROM "drvm" d JOIN "tenant" t ON t."id" = d."tenant_id"
  WHERE e."kind" LIKE 'alert.%' AND e."data" ->> 'subject' = 'drvm/' || t."name" || '/' || d."name";

-- Row-level security. `app.user` is set with `app.role` and `app.tenant`.
CREATE FUNCTION app_is_member() RETURNS BOOLEAN LANGUAGE sql STABLE AS $$
  SELECT current_setting('app.role', true) = 'member'
$$;

-- The person who acts. A token that an administrator made for another role or department acts for nobody.
CREATE FUNCTION app_person() RETURNS UUID
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  RETURN (SELECT "id" FROM "app_user" WHERE "id" = nullif(current_setting('app.user', true), '')::uuid
    AND "role" = current_setting('app.role', true) AND "tenant_id" = app_tenant());
END $$;

-- The private DRVMs that this person reaches; one may be listed several times.
CREATE FUNCTION app_grants() RETURNS TABLE ("id" UUID, "access" TEXT)
LANGUAGE plpgsql STABLE SECURITY DEFINER ROWS 10 SET search_path FROM CURRENT AS $$
DECLARE
  person UUID := app_person();
BEGIN
  RETURN QUERY
    SELECT p."drvm_id", 'owner' FROM "private_drvm" p WHERE p."owner_id" = person
    UNION ALL SELECT s."drvm_id", s."access" FROM "drvm_share" s WHERE s."user_id" = person
    UNION ALL SELECT s."drvm_id", s."access" FROM "group_member" m JOIN "drvm_share" s USING ("group_id")
      WHERE m."user_id" = person;
END $$;

GRANT SELECT ON "private_drvm", "user_group", "group_member", "drvm_share", "personal_quota" TO drvs_app;
DO $$
DECLARE
  name TEXT;
  -- Subqueries without a reference to the row are evaluated once for each statement, and only if they are needed.
  unbound CONSTANT TEXT := '(SELECT NOT app_is_member())';
  granted CONSTANT TEXT := ' IN (SELECT g."id" FROM app_grants() g)';
  one CONSTANT TEXT := '(%1$I.%2$I' || granted || ' OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = %1$I.%2$I))';
  many CONSTANT TEXT := '(%1$I."drvm_ids" = ''{}'' OR NOT EXISTS (SELECT FROM "private_drvm" p
    WHERE p."drvm_id" = ANY (%1$I."drvm_ids") AND NOT p."drvm_id"' || granted || '))';
  rule TEXT;
BEGIN
  FOREACH name IN ARRAY ARRAY['private_drvm', 'user_group', 'personal_quota'] LOOP
    EXECUTE format('ALTER TABLE %I ENABLE ROW LEVEL SECURITY', name);
    EXECUTE format('CREATE POLICY "read_own" ON %I FOR SELECT TO drvs_app
      USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()))', name);
  END LOOP;

  -- Restrictive: these hold in addition to the policies about departments.
  FOR name, rule IN
    SELECT each, format(one, each, 'drvm_id') FROM unnest(ARRAY['slice', 'device_allocation', 'published_port', 'lease',
      'energy_share', 'telemetry_subject', 'usage_span', 'usage_measured', 'alert']) AS each
    UNION ALL VALUES
      ('drvm', 'NOT "is_private" OR "id"' || granted),
      ('drvm_affinity', format(one, 'drvm_affinity', 'drvm_id') || ' AND ' || format(one, 'drvm_affinity', 'other_id')),
      ('waiting_request', format(one, 'waiting_request', 'id') || ' AND ' || format(one, 'waiting_request', 'drvm_id')),
      ('event', format(one, 'event', 'drvm_id') || ' AND ' || format(many, 'event')),
      ('operation', format(many, 'operation')),
      ('plan', format(many, 'plan')),
      -- The manifest knows of an owner also where the database has forgotten the DRVM.
      ('backup', format(one, 'backup', 'drvm_id') || ' AND (NOT "manifest" -> ''drvm'' ? ''ownerId'' OR "drvm_id"' || granted
        || ' OR EXISTS (SELECT FROM "drvm" d WHERE d."id" = "backup"."drvm_id"))'),
      ('alert_rule', $rule$"subject" IS NULL OR "subject" NOT LIKE 'drvm/%'
        OR EXISTS (SELECT FROM "drvm" d WHERE d."name" = split_part("subject", '/', 3))$rule$),
      -- These name DRVMs in free text, and no route shows them to members.
      ('audit_entry', 'false'), ('webhook_delivery', 'false'), ('candidate', 'false')
  LOOP
    EXECUTE format('CREATE POLICY "hide_private" ON %I AS RESTRICTIVE TO drvs_app USING (%s OR (%s))', name, unbound, rule);
  END LOOP;
END $$;

ALTER TABLE "group_member" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_group" ON "group_member" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "user_group" g WHERE g."id" = "group_id"));
ALTER TABLE "drvm_share" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_drvm" ON "drvm_share" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "drvm" d WHERE d."id" = "drvm_id"));
