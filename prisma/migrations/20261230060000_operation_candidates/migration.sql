-- The operations that the acting member may be able to see, or null if there are more than `at_most`. It grants nothing.
-- The planner cannot know how few a student has, and would read the whole table in the order of the list.
CREATE FUNCTION app_operation_candidates(at_most INT) RETURNS UUID[]
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path FROM CURRENT SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  tenant UUID := app_tenant();
  ids UUID[];
BEGIN
  ids := ARRAY(
    SELECT o."id" FROM "operation" o WHERE o."tenant_id" = tenant AND o."private_id" IS NULL
    UNION ALL SELECT o."id" FROM "operation" o
      WHERE o."tenant_id" = tenant AND o."private_id" = ANY (ARRAY(SELECT g."id" FROM app_grants() g))
    LIMIT at_most + 1);
  RETURN CASE WHEN cardinality(ids) <= at_most THEN ids END;
END $$;
