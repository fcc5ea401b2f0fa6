-- Usage by person, project and course. Like the other usage tables, these outlive their DRVMs.
CREATE TABLE usage_daily (
  day date NOT NULL,
  drvm_id uuid NOT NULL,
  person text NOT NULL,
  -- Empty for work without a project.
  project text NOT NULL,
  tenant_id uuid NOT NULL,
  runs integer NOT NULL,
  cpu_hours double precision NOT NULL,
  used_cpu_hours double precision NOT NULL,
  memory_gib_hours double precision NOT NULL,
  used_memory_gib_hours double precision NOT NULL,
  gpu_hours double precision NOT NULL,
  PRIMARY KEY (day, drvm_id, person, project)
);

CREATE TABLE usage_course (
  drvm_id uuid PRIMARY KEY,
  tenant_id uuid NOT NULL,
  course text NOT NULL
);
INSERT INTO usage_course
SELECT s.drvm_id, c.tenant_id, c.name FROM course_seat s JOIN course c ON c.id = s.course_id WHERE s.drvm_id IS NOT NULL;

ALTER TABLE usage_daily ENABLE ROW LEVEL SECURITY;
ALTER TABLE usage_course ENABLE ROW LEVEL SECURITY;
GRANT SELECT ON usage_daily, usage_course TO drvs_app;
