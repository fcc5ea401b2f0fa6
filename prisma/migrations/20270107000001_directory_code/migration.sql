-- Disabled users leave their site accounts, and new DRVMs avoid the directory's ids.
-- Generated from prisma/code by `npm run migration`.

DROP TRIGGER site_account_changed ON app_user;

CREATE OR REPLACE FUNCTION drvm_linux_number() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('drvs.linux-numbers'));
  SELECT "number" INTO NEW."linux_number" FROM (
    SELECT generate_series(0, 12287) AS "number"
    EXCEPT SELECT "linux_number" FROM "drvm" WHERE "linux_number" IS NOT NULL
    EXCEPT SELECT "linux_number" FROM "quarantined_copy"
    -- Number N has 65536 host ids from (4096 + N) * 65536.
    EXCEPT SELECT generate_series(ids[1]::bigint / 65536 - 4096, ids[2]::bigint / 65536 - 4096)
      FROM "setting", regexp_matches("value"::text, '([0-9]+)-([0-9]+)', 'g') AS ids WHERE "key" = 'site.reservedIds'
  ) free ORDER BY random() LIMIT 1;
  IF NOT FOUND THEN RAISE EXCEPTION 'all numbers of linux DRVMs are taken' USING ERRCODE = 'DR007'; END IF;
  RETURN NEW;
END $$;

CREATE TRIGGER site_account_changed AFTER UPDATE OF site_account, tenant_id, disabled ON app_user FOR EACH ROW
  WHEN (OLD.site_account IS DISTINCT FROM NEW.site_account OR (OLD.site_account IS NOT NULL AND (OLD.tenant_id, OLD.disabled) IS DISTINCT FROM (NEW.tenant_id, NEW.disabled)))
  EXECUTE FUNCTION renew_site_account_specs();
