-- SSH keys, the sessions and origins of applications, and the line of DRVMs that wait for room to start.

CREATE TABLE "ssh_key" (
  "id" UUID PRIMARY KEY,
  "user_id" UUID NOT NULL REFERENCES "app_user" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "name" TEXT NOT NULL,
  "type" TEXT NOT NULL,
  "fingerprint" TEXT NOT NULL UNIQUE,
  "created_at" TIMESTAMPTZ(3) NOT NULL DEFAULT now(),
  "last_used_at" TIMESTAMPTZ(3)
);
CREATE INDEX "ssh_key_user" ON "ssh_key" ("user_id");

-- A ticket, and then the cookie that it was exchanged for. It is valid as long as the session or token that asked for it.
CREATE TABLE "application_session" (
  "hash" TEXT PRIMARY KEY,
  "is_ticket" BOOLEAN NOT NULL,
  "host" TEXT NOT NULL,
  "drvm_id" UUID NOT NULL REFERENCES "drvm" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "application" TEXT NOT NULL,
  "user_id" UUID,
  "session_hash" TEXT,
  "token_id" TEXT,
  "expires_at" TIMESTAMPTZ(3) NOT NULL
);
CREATE INDEX "application_session_expiry" ON "application_session" ("expires_at");

-- It outlives its DRVM: a browser may keep an origin's service worker, which must never meet another person's application.
CREATE TABLE "application_port" (
  "hostname" TEXT NOT NULL,
  "port" INTEGER NOT NULL,
  "label" TEXT NOT NULL,
  PRIMARY KEY ("hostname", "port")
);

CREATE TABLE "waiting_start" (
  "drvm_id" UUID PRIMARY KEY REFERENCES "drvm" ("id") ON DELETE CASCADE ON UPDATE CASCADE,
  "since" TIMESTAMPTZ NOT NULL DEFAULT now(),
  "asked_at" TIMESTAMPTZ NOT NULL DEFAULT now()
);

ALTER TABLE "ssh_key" ENABLE ROW LEVEL SECURITY;
ALTER TABLE "application_session" ENABLE ROW LEVEL SECURITY;
ALTER TABLE "application_port" ENABLE ROW LEVEL SECURITY;
ALTER TABLE "waiting_start" ENABLE ROW LEVEL SECURITY;
