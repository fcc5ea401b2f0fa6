-- A suspended DRVM can give up its saved programs without being stopped, so that those with `restart` start over.
ALTER TABLE "drvm" ADD COLUMN "discarded_at_stop" INTEGER;
