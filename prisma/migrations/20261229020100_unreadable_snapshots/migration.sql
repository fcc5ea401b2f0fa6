-- restic leaves out the snapshots that it cannot read, so a scan records them for the alert and for restores.
ALTER TABLE "backup_state" ADD COLUMN "unreadable_snapshots" TEXT[] NOT NULL DEFAULT '{}';
