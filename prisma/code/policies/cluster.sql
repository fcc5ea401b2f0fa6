-- Row-level security of nodes, their devices and their power.
-- docs/internals/database-code.md explains the policy names that recur.

CREATE POLICY "read_where_present" ON "node" FOR SELECT TO drvs_app
  USING (
    (SELECT app_sees_all())
    OR EXISTS (SELECT FROM "slice" s WHERE s."node_id" = "node"."id" AND s."tenant_id" = (SELECT app_tenant()))
  );
CREATE POLICY "supra_admin" ON "node" TO drvs_app
  USING ((SELECT current_setting('app.role', true)) = 'supra-admin')
  WITH CHECK ((SELECT current_setting('app.role', true)) = 'supra-admin');

CREATE POLICY "read_all" ON "inventory" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()));

CREATE POLICY "read_held" ON "device" FOR SELECT TO drvs_app
  USING (
    (SELECT app_sees_all())
    OR EXISTS (
      SELECT FROM "device_allocation" a WHERE a."device_id" = "device"."id" AND a."tenant_id" = (SELECT app_tenant())
    )
  );

CREATE POLICY "supra_admin" ON "enrolment_token" TO drvs_app
  USING ((SELECT current_setting('app.role', true)) = 'supra-admin')
  WITH CHECK ((SELECT current_setting('app.role', true)) = 'supra-admin');

CREATE POLICY "read_all" ON "node_power" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()));
CREATE POLICY "supra_admin" ON "node_power" TO drvs_app
  USING (app_may_write(NULL))
  WITH CHECK (app_may_write(NULL));

CREATE POLICY "read_all" ON "node_failure" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()));
CREATE POLICY "supra_admin" ON "node_failure" TO drvs_app
  USING (app_may_write(NULL))
  WITH CHECK (app_may_write(NULL));

CREATE POLICY "read_all" ON "departure" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()));
