-- People who had files in an expired DRVM without owning it can download them from its final backup.
ALTER TABLE "final_backup" ADD COLUMN "member_ids" UUID[] NOT NULL DEFAULT '{}';
