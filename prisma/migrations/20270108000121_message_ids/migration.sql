-- The portal translates a text by its id and values, which are stored beside the English text.
ALTER TABLE "waiting_request" ADD COLUMN "reason_text" JSONB;
ALTER TABLE "operation_step" ADD COLUMN "error_text" JSONB;
