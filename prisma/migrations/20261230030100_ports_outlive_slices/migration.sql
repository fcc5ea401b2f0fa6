-- A published port is a setting of its DRVM. It stays, closed, while the DRVM has no slice on its node.
ALTER TABLE "published_port"
  DROP CONSTRAINT "published_port_drvm_id_node_id_fkey",
  ADD FOREIGN KEY ("node_id") REFERENCES "node" ("id") ON DELETE CASCADE;
