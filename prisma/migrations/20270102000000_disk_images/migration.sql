-- A disk image records the firmware, the devices and the disk size that its guests need.
ALTER TABLE "image" ADD COLUMN "disk" JSONB;
