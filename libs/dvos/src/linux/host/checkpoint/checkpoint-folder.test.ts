import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { readStat } from '../../../host/processes.js';
import { CheckpointFolder } from './checkpoint-folder.js';

jest.setTimeout(60_000);

(process.platform === 'linux' ? describe : describe.skip)('a step of a checkpoint', () => {
  let folder: CheckpointFolder;
  const has = (name: string) => existsSync(join(folder.path, name));
  const until = async (isMet: () => boolean) => {
    while (!isMet()) await sleep(10);
  };
  /** The script stands in for runc. @returns why the dump has failed */
  const dump = (script: string) =>
    folder
      .dump(
        { runc: ['sh', '-c', script], environment: { PATH: process.env.PATH!, CRIU_CONFIG_FILE: '' } },
        'task-7',
        false,
      )
      .catch((error: Error) => error.message);
  const HANGS = 'sleep 600 & echo $! > child.part; mv child.part child; wait';
  const childIsDead = () => {
    const pid = Number(readFileSync(join(folder.path, 'child'), 'utf8'));
    return until(() => (readStat(pid)?.state ?? 'Z') === 'Z');
  };

  beforeEach(() => {
    folder = new CheckpointFolder(mkdtempSync(join(tmpdir(), 'drvs-step-')));
    folder.create();
  });

  afterEach(() => {
    folder.kill('dump');
    rmSync(folder.path, { recursive: true, force: true, maxRetries: 5 });
  });

  test('frees the pages of a round only if that was streamed, and keeps its other files', () => {
    const [pages, pagemap] = ['pages-2.img', 'pagemap-7.img'].map((name) => join(folder.images, name));
    for (const path of [pages, pagemap]) writeFileSync(path, 'x'.repeat(65_536));
    folder.freeSentPages();
    expect(readFileSync(pages, 'utf8')).toBe('x'.repeat(65_536));
    folder.markStreamed(process.getuid());
    folder.freeSentPages();
    expect(statSync(pages)).toMatchObject({ size: 65_536, blocks: 0 });
    expect(readFileSync(pagemap, 'utf8')).toBe('x'.repeat(65_536));
  });

  test('is killed with its children, also by the next agent', async () => {
    const failure = dump(HANGS);
    await until(() => has('child'));
    const next = new CheckpointFolder(folder.path);
    expect(next.containerIn('dump')).toBe('task-7');
    next.kill('dump');
    expect(await failure).toBe('the dump was interrupted');
    expect(next.containerIn('dump')).toBeUndefined();
    await childIsDead();
  });

  test('does not survive a kill that comes while it starts', async () => {
    const failure = dump(HANGS);
    folder.kill('dump');
    expect(await failure).toBe('the dump was interrupted');
  });

  test('is killed when it hangs after an abort', async () => {
    const failure = dump(HANGS);
    await until(() => has('child'));
    await folder.stop('dump', { graceMs: 1, silenceMs: 0 });
    expect(await failure).toBe('the dump was interrupted');
    await childIsDead();
  });

  test('may undo its work after an abort, as long as it has written recently', async () => {
    const failure = dump(
      ': > work/dump.log; while [ -e dump.hold ]; do sleep 0.01; done; sleep 0.1; : > undone; exit 1',
    );
    await until(() => has('work/dump.log'));
    await folder.stop('dump', { graceMs: 1, silenceMs: 3_600_000 });
    await failure;
    expect([has('undone'), has('dump.killed')]).toEqual([true, false]);
  });
});
