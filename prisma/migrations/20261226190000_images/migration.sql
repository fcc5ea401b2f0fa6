-- Images of departments, for linux DRVMs. Their files are in the storage pool, and count in the disk quota.
CREATE TABLE "image" (
  "id" UUID PRIMARY KEY,
  "tenant_id" UUID NOT NULL REFERENCES "tenant" ("id") ON DELETE RESTRICT ON UPDATE CASCADE,
  "name" TEXT NOT NULL,
  "digest" TEXT NOT NULL,
  "size_bytes" BIGINT NOT NULL CHECK ("size_bytes" >= 0),
  "files" INTEGER NOT NULL,
  "architecture" TEXT NOT NULL,
  "environment" TEXT[] NOT NULL,
  "source" TEXT NOT NULL CHECK ("source" IN ('import', 'pull', 'build')),
  "origin" TEXT NOT NULL,
  "commands" TEXT[] NOT NULL,
  "created_by" TEXT NOT NULL,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now()
);
CREATE UNIQUE INDEX "image_tenant_id_name_key" ON "image" ("tenant_id", "name");

GRANT SELECT ON "image" TO drvs_app;
ALTER TABLE "image" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "read_own" ON "image" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));

-- `name@digest`. It has no foreign key: an adopted DRVM may use an image that a restored database does not know.
ALTER TABLE "drvm" ADD COLUMN "image" TEXT GENERATED ALWAYS AS ("request" ->> 'image') STORED;

-- In `ledger_create`, images count in the disk quota, and a missing one is refused: {"refused": "image", "name": …}.
DO $$
DECLARE
  before TEXT := pg_get_functiondef('ledger_create'::regproc);
  disk TEXT := 'coalesce(sum("disk_gib"), 0)';
  images TEXT := ' + (SELECT ceil(coalesce(sum(i."size_bytes"), 0) / 1073741824)::bigint
          FROM "image" i WHERE i."tenant_id" = owner."id")';
  quota TEXT := 'IF num_nonnulls(';
  missing TEXT := $check$SELECT r."request" ->> 'image' INTO taken
    FROM jsonb_to_recordset(creation -> 'drvms') AS r ("request" JSONB)
    WHERE r."request" ? 'image' AND NOT EXISTS (SELECT FROM "image" i
      WHERE i."tenant_id" = owner."id" AND i."name" || '@' || i."digest" = r."request" ->> 'image')
    LIMIT 1;
  IF FOUND THEN RETURN jsonb_build_object('refused', 'image', 'name', taken); END IF;

  $check$;
  after TEXT := replace(replace(before, disk, disk || images), quota, missing || quota);
BEGIN
  ASSERT length(after) = length(before) + length(images) + length(missing), 'ledger_create is not as it was written';
  EXECUTE after;
END $$;
