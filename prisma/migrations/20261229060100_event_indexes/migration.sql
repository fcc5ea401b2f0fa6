-- Planners learn from the latest moves, and an event that a node sends again is looked up by its time.
CREATE INDEX "event_moves" ON "event" ("id") WHERE "kind" = 'process.migrated';
CREATE INDEX "event_drvm_time" ON "event" ("drvm_id", "at") WHERE "drvm_id" IS NOT NULL;
