-- A name alone no longer links an identity to a user, and a site account that the directory gave follows the directory.
ALTER TABLE app_user
  ADD COLUMN links_by_name boolean NOT NULL DEFAULT false,
  ADD COLUMN site_account_from_directory boolean NOT NULL DEFAULT false;

-- Members who have no other way to sign in are still linked at their first sign-in.
UPDATE app_user SET links_by_name = true
WHERE role = 'member' AND password_hash = '' AND oidc_subject IS NULL AND account_id IS NULL AND totp_step IS NULL;

-- The audit has who set each mapping last. A mapping without an entry counts as an administrator's.
UPDATE app_user u SET site_account_from_directory = true
FROM (SELECT DISTINCT ON (object) object, details FROM audit_entry
  WHERE action IN ('user.create', 'user.change') AND (details ? 'siteAccount' OR details -> 'changes' ? 'siteAccount')
  ORDER BY object, id DESC) latest
WHERE latest.object = 'user/' || u.name AND latest.details ->> 'subject' = u.oidc_subject AND u.site_account IS NOT NULL;
