-- Courses: a roster's people, the DRVM of each person or team, and the files that are handed out to them.

CREATE TABLE "course" (
  "id" UUID PRIMARY KEY,
  "tenant_id" UUID NOT NULL REFERENCES "tenant" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "name" TEXT NOT NULL,
  "template" TEXT NOT NULL,
  -- A copy of the template's body, so that later joiners get the same DRVM.
  "request" JSONB NOT NULL,
  "per_team" BOOLEAN NOT NULL,
  "group_id" UUID REFERENCES "user_group" ("id") ON DELETE SET NULL ON UPDATE CASCADE,
  "ends_at" TIMESTAMPTZ(3),
  "keep_seconds" INTEGER NOT NULL CHECK ("keep_seconds" > 0),
  "generation" INTEGER NOT NULL DEFAULT 1,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now()
);
CREATE UNIQUE INDEX "course_tenant_id_name_key" ON "course" ("tenant_id", "name");

-- The place of one person or team. It is written before its DRVM, whose name it reserves.
CREATE TABLE "course_seat" (
  "id" UUID PRIMARY KEY,
  "course_id" UUID NOT NULL REFERENCES "course" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "team" TEXT,
  "drvm_name" TEXT NOT NULL,
  "drvm_id" UUID UNIQUE REFERENCES "drvm" ("id") ON DELETE SET NULL ON UPDATE CASCADE,
  -- The result of the last collection.
  "collection" JSONB
);
CREATE INDEX "course_seat_course" ON "course_seat" ("course_id");

CREATE TABLE "course_member" (
  "course_id" UUID NOT NULL REFERENCES "course" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "user_id" UUID NOT NULL REFERENCES "app_user" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "seat_id" UUID NOT NULL REFERENCES "course_seat" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  PRIMARY KEY ("course_id", "user_id")
);
CREATE INDEX "course_member_user" ON "course_member" ("user_id");
CREATE INDEX "course_member_seat" ON "course_member" ("seat_id");

CREATE FUNCTION user_left_courses() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  DELETE FROM "course_member" WHERE "user_id" = NEW."id";
  RETURN NULL;
END $$;
CREATE TRIGGER "user_left_courses" AFTER UPDATE OF "tenant_id" ON "app_user"
  FOR EACH ROW WHEN (NEW."tenant_id" IS DISTINCT FROM OLD."tenant_id") EXECUTE FUNCTION user_left_courses();

CREATE TABLE "hand_out" (
  "id" UUID PRIMARY KEY,
  "course_id" UUID NOT NULL REFERENCES "course" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "number" INTEGER NOT NULL,
  "path" TEXT NOT NULL,
  "replace" BOOLEAN NOT NULL,
  "files" INTEGER NOT NULL,
  "bytes" INTEGER NOT NULL,
  "created_by" TEXT NOT NULL,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now()
);
CREATE UNIQUE INDEX "hand_out_course_id_number_key" ON "hand_out" ("course_id", "number");

CREATE TABLE "hand_out_file" (
  "id" UUID PRIMARY KEY,
  "hand_out_id" UUID NOT NULL REFERENCES "hand_out" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "path" TEXT NOT NULL,
  "mode" INTEGER NOT NULL,
  "size" INTEGER NOT NULL,
  "sha256" TEXT NOT NULL,
  "content" BYTEA NOT NULL
);
CREATE INDEX "hand_out_file_hand_out" ON "hand_out_file" ("hand_out_id");

CREATE TABLE "hand_out_delivery" (
  "hand_out_id" UUID NOT NULL REFERENCES "hand_out" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "drvm_id" UUID NOT NULL REFERENCES "drvm" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "state" TEXT NOT NULL DEFAULT 'pending' CHECK ("state" IN ('pending', 'delivered', 'failed')),
  "changed" TEXT[] NOT NULL DEFAULT '{}',
  "error" JSONB,
  "retry_at" TIMESTAMPTZ(3),
  PRIMARY KEY ("hand_out_id", "drvm_id")
);
CREATE INDEX "hand_out_delivery_drvm" ON "hand_out_delivery" ("drvm_id");
CREATE INDEX "hand_out_delivery_pending" ON "hand_out_delivery" ("retry_at") WHERE "state" = 'pending';

-- Members see only the seats of the DRVMs that they see, which their personal quota leaves out.
GRANT SELECT ON "course", "course_seat", "course_member", "hand_out", "hand_out_delivery" TO drvs_app;
ALTER TABLE "course" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "read_own" ON "course" FOR SELECT TO drvs_app
  USING ((SELECT NOT app_is_member()) AND ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant())));
ALTER TABLE "course_seat" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_course_or_drvm" ON "course_seat" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "course" c WHERE c."id" = "course_id") OR EXISTS (SELECT FROM "drvm" d WHERE d."id" = "drvm_id"));
ALTER TABLE "course_member" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_course" ON "course_member" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "course" c WHERE c."id" = "course_id"));
ALTER TABLE "hand_out" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_course" ON "hand_out" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "course" c WHERE c."id" = "course_id"));
ALTER TABLE "hand_out_delivery" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_hand_out" ON "hand_out_delivery" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "hand_out" h WHERE h."id" = "hand_out_id"));
ALTER TABLE "hand_out_file" ENABLE ROW LEVEL SECURITY;
