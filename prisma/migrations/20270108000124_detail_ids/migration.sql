-- The portal translates why a container is degraded by its id and values, which are stored beside the English text.
ALTER TABLE "slice" ADD COLUMN "container_detail_text" JSONB;
