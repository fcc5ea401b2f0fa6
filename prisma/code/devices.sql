-- Allocation of devices to DRVMs.

-- Refuses a device that is missing or out of service (DR006), and records which physical device is allocated.
CREATE FUNCTION device_given() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
DECLARE
  row_now "device"%ROWTYPE;
BEGIN
  SELECT * INTO row_now FROM "device" WHERE "id" = NEW."device_id" FOR UPDATE;
  IF NOT row_now."present" OR row_now."reserved" >= row_now."total" THEN
    RAISE EXCEPTION 'the device % is %', row_now."key", CASE WHEN row_now."present" THEN 'out of service' ELSE 'gone' END
      USING ERRCODE = 'DR006';
  END IF;
  NEW."identity" := row_now."host" || '/' || row_now."key";
  UPDATE "device" SET "generation" = "generation" + 1 WHERE "id" = NEW."device_id";
  RETURN NEW;
END $$;

CREATE TRIGGER "device_allocation_given" BEFORE INSERT ON "device_allocation"
  FOR EACH ROW EXECUTE FUNCTION device_given();

-- Frees a device.
CREATE FUNCTION device_returned() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path FROM CURRENT AS $$
BEGIN
  UPDATE "device" SET "generation" = "generation" + 1 WHERE "id" = OLD."device_id";
  -- One that the agent no longer finds was kept for its holder only.
  DELETE FROM "device" WHERE "id" = OLD."device_id" AND NOT "present";
  RETURN NULL;
END $$;

CREATE TRIGGER "device_allocation_returned" AFTER DELETE ON "device_allocation"
  FOR EACH ROW EXECUTE FUNCTION device_returned();
