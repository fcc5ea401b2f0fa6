-- Courses open from Moodle and Canvas by LTI 1.3. Only the API's own role reaches these tables.
CREATE TABLE lti_platform (
  id uuid PRIMARY KEY,
  name text NOT NULL UNIQUE,
  kind text NOT NULL CHECK (kind IN ('moodle', 'canvas')),
  url text NOT NULL,
  issuer text NOT NULL,
  client_id text NOT NULL,
  public_key jsonb NOT NULL,
  private_key bytea NOT NULL,
  UNIQUE (issuer, client_id)
);

CREATE TABLE lti_link (
  course_id uuid PRIMARY KEY REFERENCES course (id) ON DELETE CASCADE ON UPDATE CASCADE,
  platform_id uuid NOT NULL REFERENCES lti_platform (id) ON DELETE RESTRICT ON UPDATE CASCADE,
  deployment_id text NOT NULL,
  context_id text NOT NULL,
  title text NOT NULL,
  memberships_url text,
  line_items_url text,
  subjects text[] NOT NULL DEFAULT '{}',
  checked_at timestamptz(3),
  synced_at timestamptz(3),
  sync_error jsonb,
  not_enrolled jsonb NOT NULL DEFAULT '[]',
  UNIQUE (platform_id, deployment_id, context_id)
);

CREATE TABLE lti_identity (
  platform_id uuid NOT NULL REFERENCES lti_platform (id) ON DELETE CASCADE ON UPDATE CASCADE,
  user_id uuid NOT NULL REFERENCES app_user (id) ON DELETE CASCADE ON UPDATE CASCADE,
  subject text NOT NULL,
  user_generation integer,
  PRIMARY KEY (user_id, platform_id)
);
CREATE INDEX lti_identity_subject ON lti_identity (platform_id, subject);

CREATE TABLE lti_launch (
  nonce text PRIMARY KEY,
  ticket_hash text UNIQUE,
  launch jsonb,
  expires_at timestamptz(3) NOT NULL
);

CREATE TABLE lti_score (
  course_id uuid NOT NULL REFERENCES lti_link (course_id) ON DELETE CASCADE ON UPDATE CASCADE,
  assignment_id uuid NOT NULL REFERENCES assignment (id) ON DELETE CASCADE ON UPDATE CASCADE,
  subject text NOT NULL,
  mark jsonb,
  failures integer NOT NULL DEFAULT 0,
  retry_at timestamptz(3),
  error jsonb,
  PRIMARY KEY (assignment_id, subject)
);
CREATE INDEX lti_score_course ON lti_score (course_id);

ALTER TABLE lti_platform ENABLE ROW LEVEL SECURITY;
ALTER TABLE lti_link ENABLE ROW LEVEL SECURITY;
ALTER TABLE lti_identity ENABLE ROW LEVEL SECURITY;
ALTER TABLE lti_launch ENABLE ROW LEVEL SECURITY;
ALTER TABLE lti_score ENABLE ROW LEVEL SECURITY;
