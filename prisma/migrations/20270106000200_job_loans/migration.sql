-- Memory and CPUs that one slice lends to a preemptible job of another slice on its node.
-- A row outlives its slices: it must still be returned to the one that is left, and it records the hours.
CREATE TABLE job_loan (
  id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  lender_slice_id uuid NOT NULL,
  lender_drvm_id uuid NOT NULL,
  borrower_slice_id uuid NOT NULL,
  borrower_drvm_id uuid NOT NULL,
  job integer NOT NULL,
  cpus integer NOT NULL CHECK (cpus > 0),
  cpu_milli integer NOT NULL CHECK (cpu_milli >= 0),
  memory_mib integer NOT NULL CHECK (memory_mib > 0),
  -- As the lender's policy stated it at the loan's start.
  recall_seconds integer NOT NULL,
  -- Null until the lender has shrunk.
  started_at timestamptz(3),
  -- The deadline, once it is recalled.
  due_at timestamptz(3),
  ended_at timestamptz(3)
);
CREATE UNIQUE INDEX job_loan_open ON job_loan (borrower_slice_id, job) WHERE ended_at IS NULL;
CREATE INDEX job_loan_lender ON job_loan (lender_drvm_id);
CREATE INDEX job_loan_borrower ON job_loan (borrower_drvm_id);
ALTER TABLE job_loan ENABLE ROW LEVEL SECURITY;

-- Both follow from the open loans. `loan_memory_mib` is negative for a lender, and counts in what is held of the node.
ALTER TABLE slice
  ADD COLUMN loans jsonb,
  ADD COLUMN loan_memory_mib integer NOT NULL DEFAULT 0,
  DROP COLUMN charged_held_memory_mib;
ALTER TABLE slice ADD COLUMN charged_held_memory_mib integer NOT NULL
  GENERATED ALWAYS AS (CASE WHEN is_released THEN 0 ELSE greatest(0, held_memory_mib + loan_memory_mib) END) STORED;
