-- With personal accounts, only its person and the managers of the DRVM may read the saved output of a run.
ALTER TABLE "run" ADD COLUMN "person_id" TEXT;
