import { expect, test } from '@jest/globals';
import { ExitStatus } from './exit-status.js';

const killed = { exitCode: 137, signal: 'SIGKILL' };

test.each([
  ['out of memory: it reached the limit that it had asked for', 'out-of-memory'],
  ['the DRVM was stopped', 'drvm-stopped'],
  ['it was stopped', 'application-stopped'],
  ['node lost: the DRVM was stopped on node2', 'node-lost'],
  ['migration failed: on node1, it is gone', 'migration-failed'],
  ['checkpoint failed: the pool is full', 'checkpoint-failed'],
  ['suspension failed: the pool is full', 'suspension-failed'],
  ['the DRVM’s home container was restarted', 'primary-lost'],
  ['its console was closed', undefined],
  [null, undefined],
])('a status of 0.5.0 with the reason "%s" gets the cause %s', (reason, cause) => {
  expect(ExitStatus.parse({ ...killed, reason }).cause).toBe(cause);
});

test('a status keeps its own cause, whatever its words', () => {
  const status = { ...killed, reason: 'out of memory on the node, which failed', cause: 'node-lost' };
  expect(ExitStatus.parse(status)).toEqual(status);
});
