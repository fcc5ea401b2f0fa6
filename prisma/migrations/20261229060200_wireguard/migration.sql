-- The slices of a DRVM get each other's WireGuard keys in their specs.
ALTER TABLE "node" ADD COLUMN "wireguard_key" TEXT;
