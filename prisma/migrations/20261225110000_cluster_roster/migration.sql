-- The agents keep the roster of the cluster by consensus: the API numbers them, founds their group and notes who leads it.
ALTER TABLE "cluster_member" ADD COLUMN "number" INTEGER;
ALTER TABLE "cluster_authority"
  ADD COLUMN "last_number" INTEGER NOT NULL DEFAULT 0,
  ADD COLUMN "epoch" INTEGER NOT NULL DEFAULT 0,
  ADD COLUMN "leader" TEXT,
  ADD COLUMN "voters" TEXT[] NOT NULL DEFAULT '{}',
  ADD COLUMN "led_at" TIMESTAMPTZ(3);
