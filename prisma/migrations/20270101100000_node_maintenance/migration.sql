-- Job queues learn when a schedule will drain a node, and a slice that returns after a drain gets its GPUs back.
ALTER TABLE "node" ADD COLUMN "maintenance_at" TIMESTAMPTZ(3);
ALTER TABLE "departure" ADD COLUMN "device_keys" TEXT[] DEFAULT ARRAY[]::TEXT[];
