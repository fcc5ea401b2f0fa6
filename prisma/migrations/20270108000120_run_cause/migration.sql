-- Clients decide by the code of a run's reason, and not by its words. Earlier runs get the code that their words stand for.
ALTER TABLE "run" ADD COLUMN "cause" TEXT;

UPDATE "run" SET "cause" = CASE
    WHEN "reason" LIKE 'out of memory%' THEN 'out-of-memory'
    WHEN "reason" = 'the DRVM was stopped' THEN 'drvm-stopped'
    WHEN "reason" = 'it was stopped' THEN 'application-stopped'
    WHEN "reason" LIKE 'node lost%' THEN 'node-lost'
    WHEN "reason" LIKE 'migration failed%' THEN 'migration-failed'
    WHEN "reason" LIKE 'checkpoint failed%' THEN 'checkpoint-failed'
    WHEN "reason" LIKE 'suspension failed%' THEN 'suspension-failed'
    WHEN "reason" ~ 'home (container|of the DRVM)|server of the DRVM' THEN 'primary-lost'
  END
  WHERE "reason" IS NOT NULL;
