-- Charge a slice's loans to what is held of its node.
-- Generated from prisma/code by `npm run migration`.

DROP TRIGGER slice_loans_amounts ON slice;

CREATE TRIGGER "slice_loans_amounts" AFTER UPDATE OF
  "cpu_milli", "memory_mib", "disk_gib", "network_mbps",
  "ceiling_cpu_milli", "ceiling_memory_mib", "ceiling_disk_gib", "ceiling_network_mbps",
  "held_cpu_milli", "held_memory_mib", "held_disk_gib", "held_network_mbps", "is_released", "loan_memory_mib" ON "slice"
  FOR EACH ROW EXECUTE FUNCTION ledger_slice_held();
