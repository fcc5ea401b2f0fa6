-- Row-level security of courses.
-- docs/internals/database-code.md explains the policy names that recur.

CREATE POLICY "read_own" ON "course" FOR SELECT TO drvs_app
  USING ((SELECT NOT app_is_member()) AND ((SELECT app_sees_all()) OR "tenant_id" = (SELECT app_tenant())));
CREATE POLICY "as_its_staff" ON "course" FOR SELECT TO drvs_app
  USING ("id" IN (SELECT "course_id" FROM "course_staff"));

CREATE POLICY "read_own" ON "course_staff" FOR SELECT TO drvs_app
  USING ("user_id" = (SELECT app_person()));

CREATE POLICY "as_its_course" ON "course_member" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "course" c WHERE c."id" = "course_id"));

CREATE POLICY "as_its_course_or_drvm" ON "course_seat" FOR SELECT TO drvs_app
  USING (
    EXISTS (SELECT FROM "course" c WHERE c."id" = "course_id")
    OR EXISTS (SELECT FROM "drvm" d WHERE d."id" = "drvm_id")
  );

CREATE POLICY "read_own" ON "course_quota" FOR SELECT TO drvs_app
  USING (
    (SELECT app_sees_all())
    OR ("tenant_id" = (SELECT app_tenant()) AND ((SELECT NOT app_is_member()) OR "user_id" = (SELECT app_person())))
  );

CREATE POLICY "as_its_course" ON "hand_out" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "course" c WHERE c."id" = "course_id"));

CREATE POLICY "as_its_hand_out" ON "hand_out_delivery" FOR SELECT TO drvs_app
  USING (EXISTS (SELECT FROM "hand_out" h WHERE h."id" = "hand_out_id"));
