-- Protection depends on the quorum as well as the replicas; and an operation records the processes that were lost while it ran.
ALTER TABLE "drvm" ADD COLUMN "replica_report" JSONB;
ALTER TABLE "slice" ADD COLUMN "retiring" BOOLEAN NOT NULL DEFAULT false;
ALTER TABLE "operation" ADD COLUMN "lost_processes" JSONB NOT NULL DEFAULT '[]';
