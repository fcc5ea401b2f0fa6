import { setImmediate as nextTurn } from 'node:timers/promises';
import { endingOfExit } from '@drvs/dvos/processes';
import { expect, test } from '@jest/globals';
import { ProcessTable } from '../servers/pm/table.js';
import { decodeEntries } from './log.js';
import { LogShipper } from './log-shipper.js';
import { PrimaryRows } from './primary-rows.js';

test('every batch carries the process rows that changed, also between a request to PM and its reply', async () => {
  const table = new ProcessTable({ lastPid: 0, lastGeneration: 0 }, true);
  const lists = { places: [], starts: [], migrations: { results: [] }, terminals: { terminals: [] } };
  const tables = () => ({ ...lists, table: table.snapshot() });
  const primary = { table, tables, otherTables: tables, placeOf: ({ endpoint }) => [endpoint, 0, 1] };
  const replica = new PrimaryRows();
  const send = (_index, _number, body) => replica.take(decodeEntries(body).flatMap(({ rows }) => rows));
  const shipper = new LogShipper(
    { caching: {}, seat: () => ({ primary, storage: { files: {} } }) },
    { failover: { next: () => 1, followers: [{ index: 1 }] } },
    { isOn: true, takeEntries: () => [] },
    { send },
  );
  shipper.sentPrograms.add('hash');
  shipper.settleRows();

  const child = table.add({ command: 'sleep', programHash: 'hash', startedAt: 0, index: 0 });
  shipper.flushSoon();
  await nextTurn();
  expect(replica.process(child.pid)).toMatchObject({ state: 'starting' });

  table.end(child, endingOfExit(3), 1);
  shipper.flushSoon();
  await nextTurn();
  expect(replica.process(child.pid)).toMatchObject({ ending: { exitCode: 3 } });
});
