-- A user may stand for one of the site's accounts, and the agents of a DRVM learn from its spec which accounts it may use.
ALTER TABLE app_user ADD COLUMN site_account text;

CREATE FUNCTION renew_site_account_specs() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE slice SET spec_generation = nextval('slice_spec_generation')
  WHERE drvm_id IN (SELECT id FROM drvm WHERE tenant_id IN (OLD.tenant_id, NEW.tenant_id) AND request->>'accounts' = 'site');
  RETURN NULL;
END $$;

CREATE TRIGGER site_account_changed AFTER UPDATE OF site_account, tenant_id ON app_user FOR EACH ROW
  WHEN (OLD.site_account IS DISTINCT FROM NEW.site_account OR (OLD.site_account IS NOT NULL AND OLD.tenant_id IS DISTINCT FROM NEW.tenant_id))
  EXECUTE FUNCTION renew_site_account_specs();
CREATE TRIGGER site_account_removed AFTER DELETE ON app_user FOR EACH ROW
  WHEN (OLD.site_account IS NOT NULL) EXECUTE FUNCTION renew_site_account_specs();
