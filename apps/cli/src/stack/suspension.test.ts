import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SUSPEND_REPORT_FILE } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { requestSuspension } from './suspension.js';

test('a DRVM counts as saved if any of its nodes says so, and its namesake does not', () => {
  const root = mkdtempSync(join(tmpdir(), 'drvs-down-'));
  const folders = ['node1', 'node2'].map((name) => join(root, name));
  for (const folder of folders) mkdirSync(folder);
  const said = [];
  const finish = requestSuspension(folders, { unsaved: 'keep', saved: [] }, (line) => said.push(line));
  const reports = [
    [{ drvm: 'lab', drvmId: 'a', result: { processes: 2, bytes: 1, totalMs: 1 } }],
    [
      { drvm: 'lab', drvmId: 'a', error: 'the primary has stopped', keepsRunning: true },
      { drvm: 'lab', drvmId: 'b', error: 'a task is pinned', keepsRunning: true },
    ],
  ];
  for (const [at, report] of reports.entries())
    writeFileSync(join(folders[at], SUSPEND_REPORT_FILE), JSON.stringify(report));
  const leftovers = finish();
  rmSync(root, { recursive: true });
  expect(leftovers).toEqual({ running: new Map([['lab', 'a task is pinned']]), saved: ['a'] });
  expect(said).toEqual(['lab suspended with 2 processes']);
});
