import { World } from '@drvs/drvmm-core';
import { endingOfExit } from '@drvs/dvos/processes';
import { expect, test } from '@jest/globals';
import type { PrimaryTables } from '../primary/primary-state.js';
import { ENDED_KEPT, MAX_ENDED, type ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import { PrimaryRows } from './primary-rows.js';

test('a follower has every row of the table, though the primary scans only those that have changed', () => {
  const { random } = new World(1, 0, 0);
  const table = new ProcessTable({ lastPid: 0, lastGeneration: 0 }, true);
  const fields = { command: 'sh', programHash: '', startedAt: 0, index: 0 };
  const others = { places: [], starts: [], migrations: { results: [] }, terminals: { terminals: [] } };
  let lookedAt = 0;
  const placeOf = ({ endpoint, index }: ProcessEntry): [number, number, number] => {
    lookedAt++;
    return [endpoint, index, 1];
  };
  const otherTables = () =>
    ({ ...others, table: { entries: [], ...table.slots.snapshot() } }) as unknown as PrimaryTables;
  const tables = () => ({
    ...otherTables(),
    table: table.snapshot(),
    places: [...table.alive()].map(placeOf),
  });
  const [primary, follower] = [new PrimaryRows(), new PrimaryRows()];
  const send = () => {
    lookedAt = 0;
    follower.take(primary.follow({ table, tables, otherTables, placeOf }));
  };
  const idle = Array.from({ length: 500 }, () => table.add(fields)!);
  const shell = table.add(fields)!;
  let now = 0;
  const runCommands = (count: number, between: () => void) => {
    for (let made = 0; made < count; made++) {
      const child = table.add(fields, shell)!;
      between();
      now += 1_000;
      table.end(child, endingOfExit(made), now);
      between();
      table.taken(child);
      const stillborn = table.add(fields, shell)!;
      shell.terms = { ...shell.terms, nice: made % 19 };
      random.pick(idle).index = made % 3;
      between();
      table.remove(stillborn);
    }
    send();
  };

  runCommands(ENDED_KEPT + 200, () => random.pick([true, false, false]) && send());
  expect(lookedAt).toBeLessThan(20);
  expect(follower.update(tables())).toEqual([]);

  runCommands(MAX_ENDED + 1, () => {});
  expect(follower.update(tables())).toEqual([]);
});
