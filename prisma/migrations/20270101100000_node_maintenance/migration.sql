-- Job queues learn from their specs when a schedule will drain a node.
ALTER TABLE "node" ADD COLUMN "maintenance_at" TIMESTAMPTZ(3);
