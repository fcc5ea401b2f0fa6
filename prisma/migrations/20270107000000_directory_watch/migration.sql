-- A user whom the LDAP directory has disabled is enabled again with their entry.
ALTER TABLE "app_user" ADD COLUMN "disabled_by_directory" TEXT CHECK ("disabled_by_directory" IN ('disabled', 'missing'));
