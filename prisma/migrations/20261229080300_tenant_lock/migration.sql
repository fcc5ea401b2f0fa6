-- As lockTenant: the lock must not block foreign key checks.
DO $$
DECLARE
  before TEXT := pg_get_functiondef('ledger_create'::regproc);
  after TEXT := replace(before, $a$'tenantId')::uuid FOR UPDATE$a$, $a$'tenantId')::uuid FOR NO KEY UPDATE$a$);
BEGIN
  ASSERT length(after) = length(before) + 7, 'ledger_create is not as it was written';
  EXECUTE after;
END $$;
