// A moved task behaves as if it had only been slow, or it is not moved. The cases are the table in the manual.

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, it } from '@jest/globals';
import { readTaskJournal } from '../../../libs/dvos/src/supervisor/state/task-journal.js';
import { putFile } from '../../support/drvm-files.js';
import { labTest, scaled } from '../../support/lab.js';
import { ROOT } from '../../support/stack.js';

const GUESTS = join(ROOT, 'test/e2e/programs/moves');
const PYTHON = ['/usr/bin/python3', '-B'];

/** By case of obstacles.py: its row in the manual, and the reason that its user gets. */
const OBSTACLES = {
  backlog: ['a connection that is never accepted', /waits to be accepted/],
  listing: ['a directory outside `/home` that is half read', /middle of listing \/tmp\//],
  unread_event: ['an inotify event that is unread or falls in the pause', /watches \/home\/.*\/watched with/],
  deleted_watch: ['an unread inotify event of a deleted file', /watches a deleted file with/],
  archive: ['`tar`, `find` or another walk of a tree in `/tmp`', /going through the files at \/tmp\//],
  semaphore_undo: ['a System V semaphore changed with `SEM_UNDO`', /with SEM_UNDO/],
  datagram: ['an unread Unix datagram from a named socket', /1 unread datagrams, 1 with a sender/],
  message_queue: ['a POSIX message queue', /POSIX message queues was "1"/],
  vfork: ['a parent that waits in `vfork`', /python3 waits in vfork/],
  lease: ['a lease on a file in `/home`', /holds a lease on \/home\//],
  unnamed_file: ['an `O_TMPFILE` file in `/home` that may yet get a name', /in \/home\/.* has no name yet/],
  mapping_lock: ['a `flock` on a file that is closed but still mapped', /locked through a mapping alone/],
  memfd: ['a program that runs from a memfd', /runs from a memfd/],
  shared_fifo: ['a FIFO shared with another task', /shares the FIFO \/home\/shared-fifo/],
  shared_deleted_file: [
    'a deleted file that is written and shared with another task',
    /deleted file \/home\/shared-file/,
  ],
  unix_connection: ['a Unix socket connection to another task', /another task by a Unix socket/],
};
/** Tested in conformance/linux-network.test.ts, linux-identity.test.ts, linux-pool.lab.test.ts and linux-isolation.test.ts. */
const OTHER_OBSTACLES = [
  'a TCP connection to a host outside the DRVM',
  'memory shared with another task through a file, on a network pool',
  'a locked file open, on a FUSE pool such as MooseFS',
  'an attached device or folder',
  'a static or Go program that updates or copies files',
  'a thread in `recvmsg` with `MSG_WAITALL` and a control buffer',
];

export function unchangedTests(lab) {
  const { soon, prints, ending, start, move, tryMove, touch, row, events, inPool } = lab;
  const printed = (pid: number) => lab.stack().printed('lab', pid);

  async function startCases(node: string, [program, folder, ...args]: string[], more = {}) {
    const pid = await start(node, [...PYTHON, program, folder, ...args], more);
    await prints(pid, 'ready');
    return { pid, folder };
  }

  async function expectAllOk({ pid, folder }, count: number) {
    await touch(`${folder}/go`);
    expect(await ending(pid)).toMatchObject({ exitCode: 0 });
    const lines = (await printed(pid)).trim().split('\n').slice(1);
    expect(lines.filter((line) => !line.endsWith(': ok')).join('\n')).toBe('');
    expect(lines.length).toBeGreaterThanOrEqual(count);
  }

  async function startLocked(kind: string, folder: string) {
    const holder = await start('node1', [...PYTHON, 'locker.py', kind, 'holder', folder]);
    await prints(holder, 'read 0');
    const waiter = await start('node3', [...PYTHON, 'locker.py', kind, 'waiter', folder]);
    await prints(waiter, 'locking');
    return { holder, waiter };
  }

  async function expectCounted({ holder, waiter }, folder: string) {
    await touch(`${folder}/go`);
    expect([await ending(holder), await ending(waiter)]).toMatchObject([{ exitCode: 0 }, { exitCode: 0 }]);
    expect(readFileSync(inPool('home', folder, 'counter'), 'utf8')).toBe('2');
  }

  /** The DVOS's event says whom a move froze. The operation's event does not, and may come first. */
  const lastMoveOf = async (pid: number) =>
    (
      await soon('the move has its event', async () =>
        (await events(pid)).find(({ text }) => text.includes('ms pause')),
      )
    ).text;

  beforeAll(async () => {
    for (const name of readdirSync(GUESTS))
      await putFile(lab.stack(), 'lab', `/home/${name}`, readFileSync(join(GUESTS, name)));
  });

  // A case that fails must not leave its tasks to the later tests.
  afterEach(async () => {
    for (const { pid } of await lab.stack().list('drvms/lab/processes')) {
      await lab.stack().rest('POST', `drvms/lab/processes/${pid}/kill`, { signal: 'SIGKILL' });
      await ending(pid);
    }
  });

  it('has a row in the manual for each case, and no other', () => {
    const [manual] = readFileSync(join(ROOT, 'docs/using/migration.md'), 'utf8').split('### File locks');
    const rows = (result: string) =>
      [...manual.matchAll(new RegExp(`^\\| (.*?) +\\| ${result}\\b`, 'gm'))].map(([, title]) => title).sort();
    const titles = ['features.py', 'repaired.py', 'identity.py'].flatMap((name) =>
      execFileSync(PYTHON[0], ['-B', join(GUESTS, name), '--list'], { encoding: 'utf8' })
        .trim()
        .split('\n'),
    );
    expect(rows('moves')).toEqual([...new Set(titles)].sort());
    expect(rows('stays')).toEqual(
      [...Object.values(OBSTACLES).map(([title]) => title), ...OTHER_OBSTACLES].sort(),
    );
  });

  it('changes nothing for the programs and kernel features that move, also while they are frozen for a lock', async () => {
    const features = await startCases('node1', ['features.py', 'features']);
    await move(features.pid, 'node2');
    // Its only lock is in its own /tmp.
    expect(await lastMoveOf(features.pid)).not.toContain('frozen');
    for (const kind of scaled({ ci: ['lockf'], lab: ['flock', 'lockf'] })) {
      const tasks = await startLocked(kind, kind);
      await move(tasks.holder, 'node2');
      expect(await lastMoveOf(tasks.holder)).toContain('other tasks frozen');
      await move(tasks.holder, 'node3');
      await expectCounted(tasks, kind);
    }
    await move(features.pid, 'node3');
    await expectAllOk(features, 25);
  });

  labTest('neither cuts a wait short nor makes it endless with periodic checkpoints', async () => {
    const every = { checkpointEverySeconds: 1 };
    const endless = await startCases('node1', ['waits.py', 'endless', 'endless'], every);
    const since = Date.now();
    const timed = await startCases('node2', ['waits.py', 'timed', 'timed'], every);
    await soon('the waits are in a checkpoint', async () => {
      const { records } = await readTaskJournal({ path: inPool('state'), guard: (work) => work() });
      return records.find(({ pid }) => pid === endless.pid).checkpoints.last.at > since;
    });
    await Promise.all([expectAllOk(endless, 11), expectAllOk(timed, 11)]);
  });

  it('leaves a task that would be harmed where it is, and says why', async () => {
    const peer = await startCases('node1', ['obstacles.py', 'peer', 'peer']);
    for (const name of scaled({ ci: ['listing', 'shared_deleted_file'], lab: Object.keys(OBSTACLES) })) {
      const [, reason] = OBSTACLES[name];
      const task = await startCases('node1', ['obstacles.py', name, name]);
      expect((await tryMove(task.pid, 'node2')).error?.message).toMatch(reason);
      expect(await row(task.pid)).toMatchObject({ node: 'node1', pinned: expect.stringMatching(reason) });
      await expectAllOk(task, 2);
    }
    await expectAllOk(peer, 2);
  });

  it('keeps an open file that is replaced during the pause, and announces a write to `tail -f`', async () => {
    await putFile(lab.stack(), 'lab', '/home/replaced', 'original\n');
    await putFile(lab.stack(), 'lab', '/home/followed', 'before\n');
    const script =
      'exec 3< replaced; tail -f followed & until [ -e replaced.go ]; do sleep 0.1; done; cat <&3';
    const pid = await start('node1', ['sh', '-c', script]);
    await prints(pid, 'before');
    const resume = await lab.pauseMove(pid, 'node2');
    writeFileSync(inPool('home/new'), 'another file\n');
    renameSync(inPool('home/new'), inPool('home/replaced'));
    expect(await resume()).toMatchObject({ state: 'succeeded' });

    const resumeAgain = await lab.pauseMove(pid, 'node3');
    writeFileSync(inPool('home/followed'), 'during\n', { flag: 'a' });
    expect(await resumeAgain()).toMatchObject({ state: 'succeeded' });
    await prints(pid, 'during');
    await touch('replaced.go');
    await ending(pid);
    expect(await printed(pid)).toBe('before\nduring\noriginal\n');
  });
}
