-- A vm DRVM needs host uids and a private network too.
ALTER TABLE "drvm"
  DROP CONSTRAINT "drvm_linux_has_number",
  ADD CONSTRAINT "drvm_linux_has_number" CHECK (("dvos" IN ('linux', 'vm')) = ("linux_number" IS NOT NULL));

DROP TRIGGER "drvm_linux_number" ON "drvm";
CREATE TRIGGER "drvm_linux_number" BEFORE INSERT ON "drvm"
  FOR EACH ROW WHEN (NEW."dvos" IN ('linux', 'vm') AND NEW."linux_number" IS NULL) EXECUTE FUNCTION drvm_linux_number();
