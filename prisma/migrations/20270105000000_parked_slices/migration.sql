-- A drain parks a slice that fits on no other node.
ALTER TABLE "slice" ADD COLUMN "parking" TEXT
  CONSTRAINT "slice_parking_known" CHECK ("parking" IN ('empty', 'stopped', 'suspended'));

ALTER TABLE "slice" DROP CONSTRAINT "slice_container_state_check",
  ADD CONSTRAINT "slice_container_state_check"
    CHECK ("container_state" IN ('absent', 'starting', 'running', 'degraded', 'stopped', 'failed', 'parked'));
