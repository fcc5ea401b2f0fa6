-- When the nodes are lost too, only a DRVM's later backups know that it became private, or changed hands, after the dump.
-- The owner is set when the catalog finds such a backup, and so before its files can be restored.
CREATE FUNCTION backups_name_owners() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  WITH later AS (
    SELECT d."id", u."id" AS "owner_id", u."name" AS "owner", t."name" AS "tenant"
    FROM added b JOIN "drvm" d ON d."id" = b."drvm_id" JOIN "tenant" t ON t."id" = d."tenant_id"
      LEFT JOIN "app_user" u ON u."id"::text = b."manifest" #>> '{drvm,ownerId}' AND u."tenant_id" = d."tenant_id",
      LATERAL (SELECT (b."manifest" ->> 'createdAt')::timestamptz) AS made ("at")
    WHERE b."manifest" -> 'drvm' ? 'ownerId' AND NOT b."is_foreign"
      AND (NOT d."is_private" OR d."owner_id" IS DISTINCT FROM u."id")
      AND EXISTS (SELECT FROM "database_restore" r WHERE r."detected_at" > made."at" AND r."generation" > d."adopted_generation")
      AND NOT EXISTS (SELECT FROM "backup" o WHERE o."drvm_id" = d."id" AND (o."manifest" ->> 'createdAt')::timestamptz > made."at")
      AND NOT EXISTS (SELECT FROM "event" e
        WHERE e."drvm_id" = d."id" AND e."kind" IN ('drvm.opened', 'drvm.owner-changed') AND e."at" > made."at")
  ), changed AS (
    UPDATE "drvm" d SET "is_private" = true, "owner_id" = later."owner_id", "generation" = d."generation" + 1
    FROM later WHERE d."id" = later."id" RETURNING d."id", d."name", d."tenant_id", later."tenant", coalesce(later."owner", 'nobody') AS "owner"
  )
  INSERT INTO "event" ("kind", "tenant_id", "tenant", "drvm_id", "drvm", "text", "data")
    SELECT 'drvm.owner-changed', "tenant_id", "tenant", "id", "name",
      format('%s is private and belongs to %s, as its newest backup says', "name", "owner"),
      jsonb_build_object('by', 'system', 'owner', "owner")
    FROM changed;
  RETURN NULL;
END $$;
CREATE TRIGGER "backups_name_owners" AFTER INSERT ON "backup" REFERENCING NEW TABLE AS added
  FOR EACH STATEMENT EXECUTE FUNCTION backups_name_owners();
