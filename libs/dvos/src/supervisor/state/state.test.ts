import { appendFile, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { latestClaim, stakeClaim, successorOf } from './claims.js';
import { readTaskJournal, TaskJournal } from './task-journal.js';

jest.setTimeout(120_000);

let state: { path: string; guard: (work) => Promise<never> };
beforeEach(async () => {
  state = { path: await mkdtemp(join(tmpdir(), 'drvs-state-')), guard: (work) => work() };
  jest.spyOn(console, 'error').mockImplementation(() => {});
});
afterEach(async () => {
  jest.restoreAllMocks();
  await rm(state.path, { recursive: true, force: true });
});

describe('claims', () => {
  test('a term has one winner, whom every contender learns', async () => {
    expect(await latestClaim(state)).toBeNull();
    const winners = await Promise.all(
      [0, 1, 2, 3].map((index) => stakeClaim(state, { index, epoch: index, term: 1 })),
    );
    expect(new Set(winners.map(({ index }) => index)).size).toBe(1);
    expect(await latestClaim(state)).toEqual(winners[0]);
  });

  test('a primary sees that it has a successor', async () => {
    const ninth = await stakeClaim(state, { index: 0, epoch: 0, term: 9 });
    expect(await successorOf(state, ninth)).toBeNull();
    const tenth = await stakeClaim(state, { index: 2, epoch: 1, term: 10 });
    expect(await successorOf(state, ninth)).toEqual(tenth);
    expect(await latestClaim(state)).toEqual(tenth);
  });
});

describe('the task journal', () => {
  const record = (pid, more = {}) => ({
    pid,
    ppid: 0,
    slot: pid,
    index: 0,
    node: 'n',
    command: 'a\nñ',
    startedAt: 1,
    cpuMs: 0,
    ...more,
  });
  const path = () => join(state.path, 'tasks.jsonl');

  async function store(lastPid, records) {
    const journal = new TaskJournal(state, () => ({ lastPid, records }));
    await journal.flush();
    return journal;
  }

  test('returns the last record of each task, and a last pid whose record is gone', async () => {
    const journal = await store(7, [record(1), record(2)]);
    await journal.append(record(1, { cpuMs: 5 }));
    expect(await readTaskJournal(state)).toEqual({
      lastPid: 7,
      records: [record(2), record(1, { cpuMs: 5 })],
    });
  });

  test('drops a line that a crash cut short, and keeps a copy of a file with other damage', async () => {
    await store(1, [record(1)]);
    await appendFile(path(), '{"pid":2,"pp');
    expect((await readTaskJournal(state)).records).toEqual([record(1)]);
    expect(await readdir(state.path)).toEqual(['tasks.jsonl']);
    await appendFile(path(), `\n${JSON.stringify(record(3))}\n`);
    expect(await readTaskJournal(state)).toEqual({ lastPid: 3, records: [record(1), record(3)] });
    expect(await readFile(`${path()}.damaged`)).toEqual(await readFile(path()));
  });

  test('refuses the format of a later version', async () => {
    await writeFile(path(), '{"version":2}\n');
    await expect(readTaskJournal(state)).rejects.toMatchObject({ hint: 'Upgrade DRVS on this node.' });
  });

  test('stores with the next write what a failed one lost', async () => {
    const records = [record(1)];
    const journal = await store(1, records);
    const { guard } = state;
    state.guard = () => Promise.reject(new Error('the pool is full'));
    records.push(record(2));
    await expect(journal.append(records[1])).rejects.toThrow('full');
    state.guard = guard;
    await journal.flush();
    expect(await readTaskJournal(state)).toEqual({ lastPid: 2, records });
  });
});
