-- A large batch fills the tables that its triggers search for each row. Plans made while they were small would scan them.
-- Without `jit = off`, the cost of a scan that cannot be avoided would start the compiler.
ALTER FUNCTION ledger_create(JSONB) SET enable_seqscan = off SET jit = off;
