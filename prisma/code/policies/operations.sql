-- Row-level security of operations, plans, events and the audit log.
-- docs/internals/database-code.md explains the policy names that recur.

CREATE POLICY "read_own" ON "operation" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "operation" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "operation" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "operation" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "operation" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "operation"."drvm_ids" = '{}'
      OR NOT EXISTS (
        SELECT FROM "private_drvm" p
        WHERE p."drvm_id" = ANY ("operation"."drvm_ids") AND NOT p."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      )
    )
  );
CREATE POLICY "hide_closed" ON "operation" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT "drvm_ids" && (SELECT closed_drvms()));
-- A restricted member may also apply an empty plan, and a course's staff follow the builds of its environment.
CREATE POLICY "only_granted" ON "operation" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR (("drvm_ids" <> '{}' OR "kind" = 'plan.apply') AND "drvm_ids" <@ ARRAY(SELECT g."id" FROM app_grants() g))
    OR ("kind" = 'environment.build' AND "params" ->> 'courseId' IN (SELECT s."course_id"::text FROM "course_staff" s))
  );

CREATE POLICY "as_its_operation" ON "operation_step" TO drvs_app
  USING (EXISTS (SELECT FROM "operation" o WHERE o."id" = "operation_id"))
  WITH CHECK (EXISTS (SELECT FROM "operation" o WHERE o."id" = "operation_id" AND app_may_write(o."tenant_id")));

CREATE POLICY "with_its_operation" ON "operation_log" TO drvs_app
  USING (EXISTS (SELECT FROM "operation" o WHERE o."id" = "operation_id"))
  WITH CHECK (EXISTS (SELECT FROM "operation" o WHERE o."id" = "operation_id" AND app_may_write(o."tenant_id")));

CREATE POLICY "read_own" ON "plan" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "plan" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "plan" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "plan" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "plan" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "plan"."drvm_ids" = '{}'
      OR NOT EXISTS (
        SELECT FROM "private_drvm" p
        WHERE p."drvm_id" = ANY ("plan"."drvm_ids") AND NOT p."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      )
    )
  );
CREATE POLICY "hide_closed" ON "plan" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT "drvm_ids" && (SELECT closed_drvms()));
-- A member without a running DRVM can still make and apply a plan, which is empty.
CREATE POLICY "only_granted" ON "plan" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_ids" <@ ARRAY(SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_all" ON "schedule" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()));
CREATE POLICY "supra_admin" ON "schedule" TO drvs_app
  USING (app_may_write(NULL))
  WITH CHECK (app_may_write(NULL));

CREATE POLICY "read_own" ON "event" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "event" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "event" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "event" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "event" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      (
        "event"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
        OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "event"."drvm_id")
      )
      AND (
        "event"."drvm_ids" = '{}'
        OR NOT EXISTS (
          SELECT FROM "private_drvm" p
          WHERE p."drvm_id" = ANY ("event"."drvm_ids") AND NOT p."drvm_id" IN (SELECT g."id" FROM app_grants() g)
        )
      )
    )
  );
CREATE POLICY "hide_closed" ON "event" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ("drvm_ids" || "drvm_id") && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "event" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR (
      coalesce("drvm_id", "drvm_ids"[1]) IN (SELECT g."id" FROM app_grants() g)
      AND "drvm_ids" <@ ARRAY(SELECT g."id" FROM app_grants() g)
      AND ("kind" NOT IN ('drvm.shared', 'drvm.unshared', 'drvm.owner-changed') OR "drvm_id" IN (SELECT app_overseen_drvms()))
    )
  );

CREATE POLICY "read_own" ON "audit_entry" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
-- These rows name DRVMs in free text, and no route shows them to members.
CREATE POLICY "hide_private" ON "audit_entry" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR false);
