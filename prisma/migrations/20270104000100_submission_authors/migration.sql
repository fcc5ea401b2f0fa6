-- Copies and feedback belong to the people who did the work, whichever team they are in later.
CREATE TABLE submission_author (
  assignment_id uuid NOT NULL REFERENCES assignment (id) ON DELETE CASCADE ON UPDATE CASCADE,
  user_id uuid NOT NULL REFERENCES app_user (id) ON DELETE CASCADE ON UPDATE CASCADE,
  seat_id uuid NOT NULL REFERENCES course_seat (id) ON DELETE CASCADE ON UPDATE CASCADE,
  has_feedback boolean NOT NULL DEFAULT false,
  recorded_at timestamptz(3) NOT NULL DEFAULT now(),
  PRIMARY KEY (assignment_id, user_id)
);
CREATE INDEX submission_author_user ON submission_author (user_id);
CREATE INDEX submission_author_seat ON submission_author (seat_id);
ALTER TABLE submission_author ENABLE ROW LEVEL SECURITY;

-- Earlier teams were not recorded, so everybody keeps the receipts that they see now.
INSERT INTO submission_author (assignment_id, user_id, seat_id, has_feedback)
SELECT u.assignment_id, m.user_id, u.seat_id, u.feedback IS NOT NULL
FROM submission u JOIN course_member m USING (seat_id)
WHERE u.taken_for IS NOT NULL OR u.feedback IS NOT NULL;
