-- Capacity of storage pools. A pool is named by the trait that its nodes have.

-- The pool that a DRVM's request names, or null.
CREATE FUNCTION pool_of(request JSONB) RETURNS TEXT LANGUAGE sql IMMUTABLE AS $$
  SELECT jsonb_path_query_first(request, '$.nodeGroup[*] ? (@ starts with "pool:")') #>> '{}'
$$;

-- A pool's capacity and allocated disk. The capacity is the least that one of its nodes reports, and null until one
-- does.
CREATE FUNCTION pool_room(trait TEXT, OUT capacity_gib INTEGER, OUT used_gib INTEGER)
LANGUAGE sql STABLE SET search_path FROM CURRENT AS $$
  SELECT (SELECT min("pool_gib") FROM "node" WHERE trait = ANY("found_traits")),
    (SELECT coalesce(sum("disk_gib"), 0)::integer FROM "slice" WHERE "pool" = trait)
$$;

-- Serializes creations on a pool, and refuses those that exceed it. A moving slice counts twice for a moment, and is
-- never refused.
CREATE FUNCTION pool_slices_come() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  trait TEXT;
BEGIN
  FOR trait IN SELECT DISTINCT c."pool" FROM "come" c WHERE c."pool" IS NOT NULL AND c."disk_gib" > 0
    AND (SELECT "state" FROM "drvm" WHERE "id" = c."drvm_id") = 'creating' ORDER BY 1
  LOOP
    PERFORM pg_advisory_xact_lock(hashtextextended(trait, 0));
    IF (SELECT used_gib > capacity_gib FROM pool_room(trait)) THEN
      RAISE EXCEPTION '% has too little room', trait USING ERRCODE = 'DR001';
    END IF;
  END LOOP;
  RETURN NULL;
END $$;

CREATE TRIGGER "slices_come_to_pool" AFTER INSERT ON "slice" REFERENCING NEW TABLE AS "come"
  FOR EACH STATEMENT EXECUTE FUNCTION pool_slices_come();
