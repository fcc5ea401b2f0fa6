-- Row-level security of departments, users, groups and quotas.
-- docs/internals/database-code.md explains the policy names that recur.

CREATE POLICY "own" ON "tenant" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "id" = (SELECT app_tenant()));
CREATE POLICY "supra_admin" ON "tenant" TO drvs_app
  USING ((SELECT current_setting('app.role', true)) = 'supra-admin')
  WITH CHECK ((SELECT current_setting('app.role', true)) = 'supra-admin');

CREATE POLICY "read_own" ON "app_user" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "app_user" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "app_user" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "app_user" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));

CREATE POLICY "as_its_user" ON "session" TO drvs_app
  USING (EXISTS (SELECT FROM "app_user" u WHERE u."id" = "user_id" AND app_may_write(u."tenant_id")));

CREATE POLICY "read_own" ON "api_token" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "api_token" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "api_token" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "api_token" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));

CREATE POLICY "read_own" ON "user_group" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "only_granted" ON "user_group" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR (
      "id" IN (SELECT app_groups())
      OR "id" IN (SELECT s."group_id" FROM "drvm_share" s WHERE s."drvm_id" IN (SELECT g."id" FROM app_grants() g))
    )
  );

CREATE POLICY "as_its_group" ON "group_member" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "user_group" g WHERE g."id" = "group_id"));
CREATE POLICY "only_granted" ON "group_member" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member()) OR "user_id" = (SELECT app_person()) OR "group_id" IN (SELECT app_listed_groups())
  );

CREATE POLICY "read_own" ON "personal_quota" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));

CREATE POLICY "read_own" ON "quota_request" FOR SELECT TO drvs_app
  USING (app_sees_all() OR "tenant_id" = app_tenant());
CREATE POLICY "ask_for_own" ON "quota_request" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id") AND "state" = 'open');
CREATE POLICY "decide" ON "quota_request" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (current_setting('app.role', true) = 'supra-admin' OR "state" = 'withdrawn');
CREATE POLICY "only_granted" ON "quota_request" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR false);
