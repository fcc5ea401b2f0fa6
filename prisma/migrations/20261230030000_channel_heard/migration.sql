-- Where an agent's sign of life is recorded while a transaction has the row of its node locked.
ALTER TABLE "agent_channel" ADD COLUMN "heard_at" TIMESTAMPTZ(3);
