-- The portal translates the damage of a backup by its id and values, which are stored beside the English text.
ALTER TABLE "backup" ADD COLUMN "damage_text" JSONB;
