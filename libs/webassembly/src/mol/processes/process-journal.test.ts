import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StartProcess } from '@drvs/contracts';
import { endingOfExit } from '@drvs/dvos/processes';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { ProcessTable } from '../servers/pm/table.js';
import { ProcessJournal } from './process-journal.js';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-journal-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const write = (journal: ProcessJournal, count: number) => {
  const table = new ProcessTable({ lastPid: journal.lastPid, lastGeneration: journal.lastGeneration });
  for (let made = 0; made < count; made++) {
    const entry = table.add({ command: 'program', programHash: '', startedAt: 5, index: 1 })!;
    journal.started(entry, table.slots.mark);
    if (made % 2 === 0) journal.ended(entry.pid, endingOfExit(4), 9);
  }
};

describe('process journal', () => {
  test('tells after a restart which processes there were and how they ended', () => {
    const before = new ProcessJournal(folder);
    write(before, 2);
    before.close();
    const after = new ProcessJournal(folder);
    expect(after.lastPid).toBe(2);
    expect(after.lastGeneration).toBe(1);
    expect(after.former).toMatchObject([
      { pid: 1, index: 1, ending: { exitCode: 4 }, endedAt: 9 },
      { pid: 2, ending: null },
    ]);
    after.close();
  });

  test('restarts a process after each crash, until it has seen five in ten minutes', () => {
    const first = new ProcessJournal(folder);
    write(first, 4);
    const params = StartProcess.parse({ program: '/bin/server', restart: true });
    for (const pid of [2, 4]) first.restartable(pid, params);
    first.ended(4, endingOfExit(0), 9);
    first.close();
    const restartedAt = (minute: number) => {
      const journal = new ProcessJournal(folder);
      const restarts = journal.takeRestarts(minute * 60_000);
      journal.close();
      return restarts.map(({ process, params }) => `${process.pid} ${params.program}`).join();
    };
    expect([0, 20, 21, 22, 23, 24, 25].map(restartedAt)).toEqual([...Array(6).fill('2 /bin/server'), '']);
  });

  test('drops a line that a crash cut short', () => {
    const before = new ProcessJournal(folder);
    write(before, 1);
    before.close();
    appendFileSync(join(folder, 'processes.jsonl'), '{"t":"start","pid":2,"pp');
    const after = new ProcessJournal(folder);
    expect(after.former.map(({ pid }) => pid)).toEqual([1]);
    after.close();
  });

  test('does not grow without bound', () => {
    const journal = new ProcessJournal(folder);
    write(journal, 16_000);
    journal.close();
    const lines = readFileSync(join(folder, 'processes.jsonl'), 'utf8').split('\n').length;
    expect(lines).toBeLessThan(24_000);
    const after = new ProcessJournal(folder);
    expect(after.lastPid).toBe(16_000);
    after.close();
  });
});
