-- A teacher withdraws a hand-out. Its record stays, so that delivered files are not taken for a student's own.

ALTER TABLE hand_out ADD COLUMN withdrawn_at timestamptz(3);
