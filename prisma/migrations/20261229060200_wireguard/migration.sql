-- The slices of a DRVM get each other's WireGuard keys in their specs.
ALTER TABLE "node" ADD COLUMN "wire_guard_key" TEXT;
