-- Row-level security of requests for DRVMs, and what DRVMs are created from.
-- docs/internals/database-code.md explains the policy names that recur.

CREATE POLICY "read_own" ON "waiting_request" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "waiting_request" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "waiting_request" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "waiting_request" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "waiting_request" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      (
        "waiting_request"."id" IN (SELECT g."id" FROM app_grants() g)
        OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "waiting_request"."id")
      )
      AND (
        "waiting_request"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
        OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "waiting_request"."drvm_id")
      )
    )
  );
CREATE POLICY "hide_closed" ON "waiting_request" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "waiting_request" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR coalesce("drvm_id", "id") IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "candidate" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "candidate" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "candidate" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "candidate" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
-- These rows name DRVMs in free text, and no route shows them to members.
CREATE POLICY "hide_private" ON "candidate" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR false);

CREATE POLICY "read_own" ON "drvm_affinity" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "drvm_affinity" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "drvm_affinity" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "drvm_affinity" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "drvm_affinity" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      (
        "drvm_affinity"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
        OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "drvm_affinity"."drvm_id")
      )
      AND (
        "drvm_affinity"."other_id" IN (SELECT g."id" FROM app_grants() g)
        OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "drvm_affinity"."other_id")
      )
    )
  );
CREATE POLICY "hide_closed" ON "drvm_affinity" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id", "other_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "drvm_affinity" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR ("drvm_id" IN (SELECT g."id" FROM app_grants() g) AND "other_id" IN (SELECT g."id" FROM app_grants() g))
  );

CREATE POLICY "read_own_and_common" ON "template" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" IS NULL OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "template" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "template" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "template" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
-- Self-service offers the department's templates to the members who have a quota.
CREATE POLICY "only_granted" ON "template" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR "tenant_id" IN (
      SELECT q."tenant_id" FROM "personal_quota" q UNION ALL SELECT q."tenant_id" FROM "course_quota" q
    )
  );

CREATE POLICY "read_own" ON "image" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "only_granted" ON "image" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR "name" || '@' || "digest" IN (
      SELECT d."image" FROM "drvm" d WHERE d."id" IN (SELECT g."id" FROM app_grants() g)
    )
  );

CREATE POLICY "read_own" ON "environment" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "only_granted" ON "environment" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR "name" IN (SELECT d."environment" FROM "drvm" d WHERE d."id" IN (SELECT g."id" FROM app_grants() g))
  );
