-- Records who has used each DRVM, so that their work ends with their access, and keeps marked copies when a deadline moves.
-- A row outlives its user, whose jobs may still wait in the DRVM.
CREATE TABLE drvm_user (
  drvm_id uuid NOT NULL REFERENCES drvm (id) ON DELETE CASCADE,
  user_id uuid NOT NULL,
  name text NOT NULL,
  left_at timestamptz(3),
  has_namesake boolean NOT NULL DEFAULT false,
  PRIMARY KEY (drvm_id, user_id)
);
ALTER TABLE drvm_user ENABLE ROW LEVEL SECURITY;

-- Earlier releases kept no such record, so everybody who may use a DRVM, or could before being disabled, counts.
INSERT INTO drvm_user (drvm_id, user_id, name)
SELECT d.id, u.id, CASE WHEN d.request ->> 'accounts' = 'site' THEN coalesce(u.site_account, u.name) ELSE u.name END
FROM (
  SELECT g.id AS drvm_id, u.id AS user_id FROM app_user u, grants_of(u.id) g WHERE g.access <> 'view'
  UNION SELECT d.id, u.id FROM drvm d JOIN app_user u ON u.tenant_id = d.tenant_id
    WHERE NOT d.is_private AND u.role = 'member' AND NOT u.restricted
  UNION SELECT d.id, u.id FROM drvm d JOIN app_user u ON u.tenant_id = d.tenant_id WHERE u.role = 'tenant-admin'
) reach JOIN drvm d ON d.id = reach.drvm_id JOIN app_user u ON u.id = reach.user_id
WHERE d.linux_number IS NOT NULL AND (u.site_account IS NOT NULL OR d.request ->> 'accounts' IS DISTINCT FROM 'site');

ALTER TABLE submission ADD COLUMN kept_due_at timestamptz(3);
