-- Row-level security of telemetry, usage, energy, alerts and webhooks.
-- docs/internals/database-code.md explains the policy names that recur.

CREATE POLICY "read_own" ON "telemetry_subject" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "hide_private" ON "telemetry_subject" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "telemetry_subject"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "telemetry_subject"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "telemetry_subject" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "telemetry_subject" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "usage_span" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "hide_private" ON "usage_span" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "usage_span"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "usage_span"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "usage_span" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "usage_span" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "usage_measured" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "hide_private" ON "usage_measured" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "usage_measured"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "usage_measured"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "usage_measured" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "usage_measured" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

-- Members do not read usage reports.
CREATE POLICY "read_own" ON "usage_daily" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR ("tenant_id" = (SELECT app_tenant()) AND (SELECT NOT app_is_member())));
CREATE POLICY "read_own" ON "usage_course" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR ("tenant_id" = (SELECT app_tenant()) AND (SELECT NOT app_is_member())));

CREATE POLICY "read_all" ON "energy_hour" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()));

CREATE POLICY "read_own" ON "energy_share" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "hide_private" ON "energy_share" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "energy_share"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "energy_share"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "energy_share" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "energy_share" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_all" ON "demand_hour" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()));

CREATE POLICY "read_own" ON "alert_rule" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "alert_rule" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "alert_rule" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "alert_rule" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "alert_rule" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "subject" IS NULL
      OR "subject" NOT LIKE 'drvm/%'
      OR EXISTS (SELECT FROM "drvm" d WHERE d."name" = split_part("subject", '/', 3))
    )
  );

CREATE POLICY "read_own" ON "alert" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "alert" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "alert" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "alert" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "alert" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "alert"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "alert"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "alert" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "alert" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "webhook" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "webhook" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "webhook" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "webhook" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));

CREATE POLICY "read_own" ON "webhook_delivery" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "webhook_delivery" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "webhook_delivery" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "webhook_delivery" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
-- These rows name DRVMs in free text, and no route shows them to members.
CREATE POLICY "hide_private" ON "webhook_delivery" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR false);
