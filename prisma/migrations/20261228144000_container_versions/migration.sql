-- A container outlives an upgrade of its agent, so its version is recorded separately.
ALTER TABLE "slice" ADD COLUMN "container_version" TEXT;
UPDATE "slice" SET "container_version" = "node"."agent_version"
  FROM "node" WHERE "node"."id" = "slice"."node_id" AND "container_state" IN ('running', 'degraded');
