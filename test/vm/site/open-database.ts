// A job with an open database and a copy under way, in the DRVM `lab`, on a mount whose device number differs between the nodes.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { soon } from './site.js';

const PROGRAM = readFileSync(join(import.meta.dirname, 'programs/results.py'), 'utf8');

interface DatabaseJob {
  /** Where the nodes have mounted the job's home. */
  mount: string;
  journal: 'wal' | 'delete';
  /** @returns the job's id */
  submit(script: string): Promise<string>;
  outputOf(id: string): Promise<string>;
  /** Creates a file, by its path from the job's home. */
  touch(path: string): Promise<unknown>;
}

export async function expectDatabaseJobUnharmed(
  site,
  { mount, journal, submit, outputOf, touch }: DatabaseJob,
) {
  const [first, second] = await Promise.all(site.nodes.map((node) => node.sh(`stat -c %d ${mount}`)));
  expect(first).not.toBe(second);

  const id = await submit(`mkdir ~/database; cd ~/database; python3 - ${journal} <<'END'\n${PROGRAM}END`);
  const job = () => site.rest('GET', `drvms/lab/jobs/${id}`);
  const nodeOfJob = async () => (await site.rest('GET', `drvms/lab/processes/${(await job()).pids[0]}`)).node;
  expect(await soon('the job prints', () => outputOf(id))).toBe('ready\n');
  const source = await soon('the job has a task', nodeOfJob);
  try {
    await site.drvs('node', 'drain', source);
    await site.drvs('drvm', 'suspend', 'lab');
    await site.drvs('drvm', 'resume', 'lab');
    expect(await soon('the job has resumed', nodeOfJob)).not.toBe(source);
  } finally {
    await touch('database/go');
    await soon('the job ends', async () => (await job()).endedAt);
    await site.drvs('node', 'restore', source);
  }
  expect(await outputOf(id)).toBe(
    'ready\nsecond writer: database is locked\nrows: 21 ok\nfiles: 60, cp: 0, diff: 0\n',
  );
}
