-- The idle guests of a course were stopped by default, which ended their programs. They are now suspended.
UPDATE "lease" l SET "idle_action" = 'suspend'
FROM "drvm" d JOIN "course_seat" s ON s."drvm_id" = d."id" JOIN "course" c ON c."id" = s."course_id"
WHERE d."id" = l."drvm_id" AND d."dvos" = 'vm' AND l."idle_action" = 'stop' AND l."idle_after_seconds" = 3600
  AND c."request" #> '{lease,idleAction}' IS NULL;
