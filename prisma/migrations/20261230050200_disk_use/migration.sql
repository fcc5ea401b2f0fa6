-- What a DRVM's files take in its storage pool, as its primary last measured it. The figure outlasts stops and moves.
CREATE TABLE "drvm_disk_use" (
  "drvm_id" UUID PRIMARY KEY REFERENCES "drvm" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "used_mib" INTEGER NOT NULL
);
ALTER TABLE "drvm_disk_use" ENABLE ROW LEVEL SECURITY;

CREATE INDEX "slice_with_jobs" ON "slice" ("drvm_id") WHERE "active_jobs" > 0;
