-- The power planner starts nodes for a DRVM that found no room to start.
ALTER TABLE "drvm" ADD COLUMN "start_refused_at" TIMESTAMPTZ(3);
