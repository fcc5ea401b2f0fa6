-- A suspended DRVM cannot be asked where its jobs may run, and its slices move meanwhile.
ALTER TABLE drvm ADD COLUMN suspended_rules jsonb;
