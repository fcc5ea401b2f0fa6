-- An API with a missing or wrong secret file must notice before it seals anything: it has to open this value first.
CREATE TABLE "secret_check" (
  "id" SMALLINT PRIMARY KEY DEFAULT 1 CHECK ("id" = 1),
  "sealed" BYTEA NOT NULL
);
