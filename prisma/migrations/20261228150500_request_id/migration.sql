-- An operation keeps the id of the request that started it, so that whichever process runs it logs under that id.
ALTER TABLE "operation" ADD COLUMN "request_id" TEXT;

DO $$
DECLARE
  before TEXT := pg_get_functiondef('ledger_create'::regproc);
  after TEXT := replace(replace(replace(before,
    '"requested_by", "deadline_at",', '"requested_by", "request_id", "deadline_at",'),
    'r."requestedBy", r."deadlineAt",', 'r."requestedBy", r."requestId", r."deadlineAt",'),
    '"requestedBy" TEXT,', '"requestedBy" TEXT, "requestId" TEXT,');
BEGIN
  ASSERT length(after) = length(before) + 14 + 15 + 18, 'ledger_create is not as it was written';
  EXECUTE after;
END $$;
