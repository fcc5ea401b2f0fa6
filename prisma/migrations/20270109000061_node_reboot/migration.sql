-- A node that a maintenance reboots must not be taken for failed, and fenced.

ALTER TABLE node ADD COLUMN reboot_until timestamptz(3);
