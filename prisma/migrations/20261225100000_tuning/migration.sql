-- Limits of a DRVM that no inventory counts: its weight on the CPU, the CPUs that it is pinned to, its disk rate.

ALTER TABLE "drvm"
  ADD COLUMN "cpu_weight" INTEGER CHECK ("cpu_weight" BETWEEN 1 AND 10000),
  ADD COLUMN "pinned_cpus" INTEGER[] NOT NULL DEFAULT '{}',
  ADD COLUMN "disk_mibps" INTEGER CHECK ("disk_mibps" > 0);

-- Containers are told of these, and of an authority that is rotated: a change makes newer specifications.
CREATE TRIGGER "tuning_specified" AFTER UPDATE OF "cpu_weight", "pinned_cpus", "disk_mibps", "authority_certificate" ON "drvm"
  FOR EACH ROW WHEN (OLD."authority_certificate" IS NOT NULL) EXECUTE FUNCTION network_specified();
