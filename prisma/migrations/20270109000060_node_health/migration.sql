-- A node keeps the reason of its cordon, and the result of its last health check.

ALTER TABLE node ADD COLUMN cordon jsonb, ADD COLUMN health jsonb;
