-- Row-level security of DRVMs and what they hold.
-- docs/internals/database-code.md explains the policy names that recur.

CREATE POLICY "read_own" ON "drvm" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "drvm" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "drvm" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "drvm" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "drvm" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR (NOT "is_private" OR "id" IN (SELECT g."id" FROM app_grants() g)));
CREATE POLICY "hide_closed" ON "drvm" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "drvm" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "private_drvm" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));

CREATE POLICY "as_its_drvm" ON "drvm_share" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "drvm" d WHERE d."id" = "drvm_id"));
CREATE POLICY "only_granted" ON "drvm_share" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_restricted())
    OR "user_id" IS NULL OR "user_id" = (SELECT app_person()) OR "drvm_id" IN (SELECT app_overseen_drvms())
  );

CREATE POLICY "read_own" ON "slice" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "slice" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "slice" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "slice" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "slice" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "slice"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "slice"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "slice" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "slice" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "device_allocation" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "device_allocation" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "device_allocation" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "device_allocation" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "device_allocation" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "device_allocation"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "device_allocation"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "device_allocation" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "device_allocation" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "published_port" FOR SELECT TO drvs_app
  USING (app_sees_all() OR "tenant_id" = app_tenant());
CREATE POLICY "hide_private" ON "published_port" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "published_port"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "published_port"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "published_port" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "published_port" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

CREATE POLICY "read_own" ON "lease" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
CREATE POLICY "insert_own" ON "lease" FOR INSERT TO drvs_app
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "update_own" ON "lease" FOR UPDATE TO drvs_app
  USING (app_may_write("tenant_id"))
  WITH CHECK (app_may_write("tenant_id"));
CREATE POLICY "delete_own" ON "lease" FOR DELETE TO drvs_app
  USING (app_may_write("tenant_id"));
CREATE POLICY "hide_private" ON "lease" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      "lease"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
      OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "lease"."drvm_id")
    )
  );
CREATE POLICY "hide_closed" ON "lease" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "lease" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));

-- Anyone who sees a DRVM may learn that it is quarantined.
CREATE POLICY "quarantined_copy_of_visible_drvm" ON "quarantined_copy" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "drvm" WHERE "drvm"."id" = "drvm_id"));

-- Auditors see every DRVM, but need a share to see the runs of a private one.
CREATE POLICY "as_its_drvm" ON "run" FOR SELECT TO drvs_app
  USING (
    EXISTS (
      SELECT FROM "drvm" d
      WHERE d."id" = "drvm_id"
      AND (
        NOT d."is_private"
        OR current_setting('app.role', true) <> 'auditor'
        OR d."id" IN (SELECT g."id" FROM app_grants() g)
      )
    )
  );

-- Auditors need a share to read any output.
CREATE POLICY "as_its_drvm" ON "run_output" FOR SELECT TO drvs_app
  USING (
    EXISTS (SELECT FROM "drvm" d WHERE d."id" = "drvm_id")
    AND (current_setting('app.role', true) <> 'auditor' OR "drvm_id" IN (SELECT g."id" FROM app_grants() g))
  );

CREATE POLICY "read_own" ON "backup" FOR SELECT TO drvs_app
  USING ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant()));
-- The manifest names the owner even when the database no longer has the DRVM.
CREATE POLICY "hide_private" ON "backup" AS RESTRICTIVE TO drvs_app
  USING (
    (SELECT NOT app_is_member())
    OR (
      (
        "backup"."drvm_id" IN (SELECT g."id" FROM app_grants() g)
        OR NOT EXISTS (SELECT FROM "private_drvm" p WHERE p."drvm_id" = "backup"."drvm_id")
      )
      AND (
        NOT "manifest" -> 'drvm' ? 'ownerId'
        OR "drvm_id" IN (SELECT g."id" FROM app_grants() g)
        OR EXISTS (SELECT FROM "drvm" d WHERE d."id" = "backup"."drvm_id")
      )
    )
  );
CREATE POLICY "hide_closed" ON "backup" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_member()) OR NOT ARRAY["drvm_id"] && (SELECT closed_drvms()));
CREATE POLICY "only_granted" ON "backup" AS RESTRICTIVE TO drvs_app
  USING ((SELECT NOT app_is_restricted()) OR "drvm_id" IN (SELECT g."id" FROM app_grants() g));
