-- Students are warned before a class ends, and those who are still working get a few more minutes.

ALTER TABLE class_loan ADD COLUMN ends_at timestamptz NOT NULL DEFAULT now();
ALTER TABLE course_seat ADD COLUMN active_at timestamptz(3);
