-- The history of the programs that users start, so that results can be read while a DRVM is stopped.

CREATE TABLE "run" (
  "drvm_id" UUID NOT NULL REFERENCES "drvm" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "number" INTEGER NOT NULL,
  "pid" INTEGER NOT NULL,
  "request_key" TEXT,
  "command" TEXT NOT NULL,
  "started_by" TEXT NOT NULL,
  "started_at" TIMESTAMPTZ(3) NOT NULL,
  "ended_at" TIMESTAMPTZ(3),
  "state" TEXT NOT NULL DEFAULT 'running' CHECK ("state" IN ('running', 'exited', 'stopped', 'lost')),
  "exit_code" INTEGER,
  "signal" TEXT,
  "reason" TEXT,
  "output_bytes" BIGINT NOT NULL DEFAULT 0,
  "kept_bytes" INTEGER NOT NULL DEFAULT 0,
  -- When to ask the DRVM about it again. NULL once the record is final.
  "check_at" TIMESTAMPTZ(3),
  PRIMARY KEY ("drvm_id", "number")
);
CREATE INDEX "run_to_check" ON "run" ("check_at") WHERE "check_at" IS NOT NULL;

CREATE TABLE "run_output" (
  "drvm_id" UUID NOT NULL,
  "number" INTEGER NOT NULL,
  "bytes" BYTEA NOT NULL,
  PRIMARY KEY ("drvm_id", "number"),
  FOREIGN KEY ("drvm_id", "number") REFERENCES "run" ("drvm_id", "number") ON DELETE CASCADE ON UPDATE CASCADE
);

-- The policies of "drvm" apply within these. Auditors see every DRVM, so they need a share besides.
GRANT SELECT ON "run", "run_output" TO drvs_app;
ALTER TABLE "run" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_drvm" ON "run" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "drvm" d WHERE d."id" = "drvm_id" AND (NOT d."is_private"
    OR current_setting('app.role', true) <> 'auditor' OR d."id" IN (SELECT g."id" FROM app_grants() g))));
ALTER TABLE "run_output" ENABLE ROW LEVEL SECURITY;
CREATE POLICY "as_its_drvm" ON "run_output" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "drvm" d WHERE d."id" = "drvm_id")
    AND (current_setting('app.role', true) <> 'auditor' OR "drvm_id" IN (SELECT g."id" FROM app_grants() g)));
