import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from '@jest/globals';

const folder = fileURLToPath(new URL('.', import.meta.url));
const read = (path) => readFileSync(join(folder, path), 'utf8');

/** Files that write to tables of other owners, and to which. */
const EXCEPTIONS = {
  // Deletes expired rows, and lies below their owners.
  'platform/retention/retention.service.ts': /./,
  // One SQL script adjusts a restored database before any API process starts.
  'backups/control-plane/restore-control-plane.ts': /^(setting|backup_state|api_token)$/,
  // So does this one, for every kind of dump.
  'platform/database/restore-detection.ts': /^(drvm|drvm_tombstone|operation|unreviewed_node)$/,
  // Re-keying discards the stored responses, which are encrypted with the old secret.
  'server/secret/installation-secret.ts': /^idempotency_key$/,
  // Extends the nodes' grace period after an outage of the API, and lies below their repository.
  'platform/api-processes/api-processes.ts': /^node$/,
  // One statement records a failover in both tables.
  'drvms/repositories/drvm.repository.ts': /^slice$/,
  // Notes a student's activity in a column of its own, and lies below the courses' repository.
  'drvms/repositories/class-end.repository.ts': /^course_seat$/,
  // One statement records a heartbeat on the node, or on its channel while the node's row is locked.
  'cluster/nodes/node.repository.ts': /^agent_channel$/,
  // Updates the identity of attached devices with the devices themselves, and lies below their repository.
  'cluster/nodes/found-devices.ts': /^device_allocation$/,
  // The only row also holds the state of the agents' Raft group; the two files share no other column.
  'cluster/agents/cluster-roster.ts': /^cluster_authority$/,
};

const tableOfModel = new Map(
  [...read('../../../prisma/schema.prisma').matchAll(/^model (\w+) \{[\s\S]*?@@map\("(\w+)"\)/gm)].map(
    ([, model, table]) => [model[0].toLowerCase() + model.slice(1), table],
  ),
);

function tablesWrittenBy(text) {
  const calls = text.matchAll(/\b(\w+)\s*\.(?:create|update|upsert|delete)(?:Many|ManyAndReturn)?\(/g);
  const statements = text.matchAll(/(?:INSERT INTO|UPDATE|DELETE FROM)\s+"?([a-z_]\w*)/g);
  return new Set([
    ...[...calls].flatMap(([, model]) => tableOfModel.get(model) ?? []),
    ...[...statements].map(([, table]) => table),
  ]);
}

const writes = globSync('**/*.ts', { cwd: folder })
  .filter((path) => !path.startsWith('gen/') && !path.endsWith('.test.ts'))
  .flatMap((path) => [...tablesWrittenBy(read(path))].map((table) => ({ path, table })));
const isException = ({ path, table }) => EXCEPTIONS[path]?.test(table) ?? false;
const owners = Object.groupBy(
  writes.filter((write) => !isException(write)),
  ({ table }) => table,
);

test('one file writes to each table', () => {
  expect(Object.values(owners).filter((writers) => writers.length > 1)).toEqual([]);
});

test.each([
  ['drvm', 'drvms/repositories/drvm.repository.ts'],
  ['slice', 'cluster/slices/slice.repository.ts'],
  ['node', 'cluster/nodes/node.repository.ts'],
  ['app_user', 'identity/auth/user.repository.ts'],
  ['mail_outbox', 'platform/mail/mail-dispatcher.ts'],
])('the table %s belongs to %s', (table, path) => {
  expect(owners[table]).toEqual([{ path, table }]);
});

test('every exception is in use', () => {
  expect(new Set(writes.filter(isException).map(({ path }) => path))).toEqual(
    new Set(Object.keys(EXCEPTIONS)),
  );
});
