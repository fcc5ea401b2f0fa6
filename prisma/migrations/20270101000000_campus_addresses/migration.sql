-- A DRVM may have an address of its own on the campus network, and a published port may admit only some clients.
ALTER TABLE "drvm" ADD COLUMN "address" TEXT, ADD COLUMN "address_settings" JSONB;
CREATE UNIQUE INDEX "drvm_address_key" ON "drvm"("address");
ALTER TABLE "published_port" ADD COLUMN "sources" TEXT[] DEFAULT ARRAY[]::TEXT[];
