-- The portal translates these texts by their ids and values, which are stored beside the English text.
ALTER TABLE "operation_log" ADD COLUMN "message" JSONB;
ALTER TABLE "schedule" ADD COLUMN "last_detail_text" JSONB;
ALTER TABLE "webhook" ADD COLUMN "last_error_text" JSONB;
