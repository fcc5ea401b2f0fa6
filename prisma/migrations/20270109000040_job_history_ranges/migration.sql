-- Each stored element of an array is looked for in that array's entries of several elements, which are few among its rows.
CREATE INDEX job_history_ranges ON job_history (drvm_id, submission) WHERE count > 1;
