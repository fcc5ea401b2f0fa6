-- Keeps withdrawn rights from coming back through a group, a limited token's files, or a restore of the database.
CREATE TABLE former_teammate (
  user_id uuid NOT NULL,
  drvm_id uuid NOT NULL REFERENCES drvm (id) ON DELETE CASCADE,
  PRIMARY KEY (user_id, drvm_id)
);
ALTER TABLE former_teammate ENABLE ROW LEVEL SECURITY;

CREATE TABLE limited_use (
  drvm_id uuid NOT NULL,
  user_id uuid NOT NULL,
  access text NOT NULL,
  is_site boolean NOT NULL,
  PRIMARY KEY (drvm_id, user_id, access)
);
ALTER TABLE limited_use ENABLE ROW LEVEL SECURITY;

INSERT INTO limited_use (drvm_id, user_id, access, is_site)
SELECT DISTINCT d.id, u.id, t.access, d.request ->> 'accounts' IS NOT DISTINCT FROM 'site'
FROM api_token t JOIN drvm d ON d.id = t.drvm_id JOIN app_user u ON u.id = t.created_by_id
WHERE t.last_used_at IS NOT NULL AND t.access <> 'view'
  AND (u.role = t.role AND u.tenant_id = t.tenant_id OR coalesce(d.request ->> 'accounts', 'shared') = 'shared');

ALTER TABLE app_user ADD COLUMN is_held boolean NOT NULL DEFAULT false;
ALTER TABLE api_token ADD COLUMN is_held boolean NOT NULL DEFAULT false;
ALTER TABLE ssh_key ADD COLUMN is_held boolean NOT NULL DEFAULT false;
