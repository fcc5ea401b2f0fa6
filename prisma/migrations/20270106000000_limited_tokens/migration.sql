-- A token can be limited to one DRVM and one level of access.
ALTER TABLE api_token
  ADD COLUMN drvm_id uuid REFERENCES drvm (id) ON DELETE CASCADE ON UPDATE CASCADE,
  ADD COLUMN access text,
  ADD CONSTRAINT api_token_access_known CHECK (access IN ('view', 'use', 'manage')),
  ADD CONSTRAINT api_token_limit_whole CHECK ((drvm_id IS NULL) = (access IS NULL));
CREATE INDEX api_token_drvm ON api_token (drvm_id) WHERE drvm_id IS NOT NULL;
