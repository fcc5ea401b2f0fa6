-- A creation stores the ids of its steps' names.

CREATE OR REPLACE FUNCTION ledger_create(creation JSONB) RETURNS JSONB
LANGUAGE plpgsql SET search_path FROM CURRENT SET enable_seqscan = off SET jit = off AS $$
DECLARE
  owner "tenant"%ROWTYPE;
  used RECORD;
  asked JSONB := creation -> 'asked';
  taken TEXT;
  written JSONB;
BEGIN
  -- The tenant's row orders creations of one tenant, so that its quota is not passed by two at once.
  SELECT * INTO owner FROM "tenant" WHERE "id" = (creation ->> 'tenantId')::uuid FOR NO KEY UPDATE;
  IF NOT FOUND THEN RETURN jsonb_build_object('refused', 'tenant'); END IF;
  SELECT d."name" INTO taken FROM "drvm" d
    WHERE d."tenant_id" = owner."id"
      AND d."name" = ANY (ARRAY(SELECT r."name" FROM jsonb_to_recordset(creation -> 'drvms') AS r ("name" TEXT)))
    ORDER BY 1 LIMIT 1;
  IF FOUND THEN RETURN jsonb_build_object('refused', 'name', 'name', taken); END IF;

  SELECT r."request" ->> 'image' INTO taken
    FROM jsonb_to_recordset(creation -> 'drvms') AS r ("request" JSONB)
    WHERE r."request" ? 'image' AND NOT EXISTS (SELECT FROM "image" i
      WHERE i."tenant_id" = owner."id" AND i."name" || '@' || i."digest" = r."request" ->> 'image')
    LIMIT 1;
  IF FOUND THEN RETURN jsonb_build_object('refused', 'image', 'name', taken); END IF;

  IF num_nonnulls(owner."quota_cpu_milli", owner."quota_memory_mib", owner."quota_disk_gib", owner."quota_network_mbps") > 0 THEN
    SELECT coalesce(sum("charged_cpu_milli"), 0) AS "cpu", coalesce(sum("charged_memory_mib"), 0) AS "memory",
        coalesce(sum("disk_gib"), 0) + (SELECT ceil(coalesce(sum(i."size_bytes"), 0) / 1073741824)::bigint
          FROM (SELECT "tenant_id", "size_bytes" FROM "image" UNION ALL SELECT "tenant_id", "size_bytes" FROM "environment") i
          WHERE i."tenant_id" = owner."id") AS "disk", coalesce(sum("network_mbps"), 0) AS "network"
      INTO used FROM "slice" WHERE "tenant_id" = owner."id";
    IF used."cpu" + (asked ->> 'cpuMilli')::bigint > owner."quota_cpu_milli"
      OR used."memory" + (asked ->> 'memoryMiB')::bigint > owner."quota_memory_mib"
      OR used."disk" + (asked ->> 'diskGiB')::bigint > owner."quota_disk_gib"
      OR used."network" + (asked ->> 'networkMbps')::bigint > owner."quota_network_mbps" THEN
      RETURN jsonb_build_object('refused', 'quota', 'tenant', owner."name",
        'quota', jsonb_build_object('cpuMilli', owner."quota_cpu_milli", 'memoryMiB', owner."quota_memory_mib",
          'diskGiB', owner."quota_disk_gib", 'networkMbps', owner."quota_network_mbps"),
        'used', jsonb_build_object('cpuMilli', used."cpu", 'memoryMiB', used."memory", 'diskGiB', used."disk",
          'networkMbps', used."network"));
    END IF;
  END IF;

  -- In the order in which everybody takes them.
  PERFORM 1 FROM "inventory"
    WHERE "node_id" = ANY (ARRAY(SELECT r."id" FROM jsonb_to_recordset(creation -> 'nodes') AS r ("id" UUID)))
    ORDER BY "node_id", "class" FOR UPDATE;
  SELECT r."name" INTO taken FROM jsonb_to_recordset(creation -> 'nodes') AS r ("id" UUID, "name" TEXT, "seal" TEXT)
    LEFT JOIN "node" n ON n."id" = r."id"
    WHERE n."id" IS NULL
      OR node_seal(n."wanted_state", n."probation", n."traits", n."found_traits", n."taints", n."labels") <> r."seal"
      OR n."last_seen_at" < (creation ->> 'seenSince')::timestamptz
    LIMIT 1;
  IF FOUND THEN RETURN jsonb_build_object('refused', 'overtaken', 'name', taken); END IF;

  INSERT INTO "drvm" ("id", "tenant_id", "name", "dvos", "request", "detail")
    SELECT r."id", owner."id", r."name", r."dvos", r."request", r."detail"
    FROM jsonb_to_recordset(creation -> 'drvms')
      AS r ("id" UUID, "name" TEXT, "dvos" TEXT, "request" JSONB, "detail" TEXT);
  -- Before the slices: the ledger looks at them when a slice comes.
  INSERT INTO "drvm_affinity" ("drvm_id", "other_id", "tenant_id", "kind")
    SELECT r."drvmId", r."otherId", owner."id", r."kind"
    FROM jsonb_to_recordset(creation -> 'affinities') AS r ("drvmId" UUID, "otherId" UUID, "kind" TEXT);
  WITH made AS (
    INSERT INTO "slice" ("id", "drvm_id", "tenant_id", "node_id", "slice_index", "cpu_milli", "memory_mib", "disk_gib",
      "network_mbps", "ceiling_cpu_milli", "ceiling_memory_mib", "ceiling_disk_gib", "ceiling_network_mbps", "exclusive")
    SELECT r."id", r."drvmId", owner."id", r."nodeId", r."index", r."cpuMilli", r."memoryMiB", r."diskGiB", r."networkMbps",
      coalesce(r."ceilingCpuMilli", 0), coalesce(r."ceilingMemoryMiB", 0), coalesce(r."ceilingDiskGiB", 0),
      coalesce(r."ceilingNetworkMbps", 0), r."exclusive"
    FROM jsonb_to_recordset(creation -> 'slices') AS r ("id" UUID, "drvmId" UUID, "nodeId" UUID, "index" INTEGER,
      "cpuMilli" INTEGER, "memoryMiB" INTEGER, "diskGiB" INTEGER, "networkMbps" INTEGER,
      "ceilingCpuMilli" INTEGER, "ceilingMemoryMiB" INTEGER, "ceilingDiskGiB" INTEGER, "ceilingNetworkMbps" INTEGER,
      "exclusive" BOOLEAN)
    RETURNING *
  )
  SELECT jsonb_agg(jsonb_build_object('drvmId', "drvm_id", 'nodeId', "node_id", 'index', "slice_index", 'cpuMilli', "cpu_milli",
      'memoryMiB', "memory_mib", 'diskGiB', "disk_gib", 'containerState', "container_state", 'isolation', "isolation",
      'isHome', "is_home", 'ceilingCpuMilli', "ceiling_cpu_milli", 'heldCpuMilli', "held_cpu_milli") ORDER BY "slice_index")
    INTO written FROM made;
  INSERT INTO "operation" ("id", "kind", "subject", "tenant_id", "drvm_id", "params", "requested_by", "request_id", "deadline_at", "node_ids")
    SELECT r."id", r."kind", r."subject", owner."id", r."drvmId", r."params", r."requestedBy", r."requestId", r."deadlineAt",
      ARRAY(SELECT jsonb_array_elements_text(r."nodeIds")::uuid)
    FROM jsonb_to_recordset(creation -> 'operations') AS r ("id" UUID, "kind" TEXT, "subject" TEXT, "drvmId" UUID,
      "params" JSONB, "requestedBy" TEXT, "requestId" TEXT, "deadlineAt" TIMESTAMPTZ, "nodeIds" JSONB);
  INSERT INTO "operation_step" ("operation_id", "position", "name", "name_text")
    SELECT r."operationId", r."position", r."name", r."nameText"
    FROM jsonb_to_recordset(creation -> 'steps') AS r ("operationId" UUID, "position" INTEGER, "name" TEXT, "nameText" JSONB);
  INSERT INTO "event" ("kind", "text", "data", "tenant_id", "tenant", "drvm_id", "drvm")
    SELECT 'drvm.create', r."text", r."data", owner."id", owner."name", r."drvmId", r."drvm"
    FROM jsonb_to_recordset(creation -> 'events') AS r ("text" TEXT, "data" JSONB, "drvmId" UUID, "drvm" TEXT);
  -- Last: the lock of the chain is held to the end.
  PERFORM audit_append(creation -> 'audit' ->> 'actor', creation -> 'audit' ->> 'action', creation -> 'audit' ->> 'object',
    owner."id", creation -> 'audit' -> 'details');
  RETURN jsonb_build_object('slices', written, 'createdAtMs', extract(epoch FROM now()::timestamptz(3)) * 1000);
END $$;
