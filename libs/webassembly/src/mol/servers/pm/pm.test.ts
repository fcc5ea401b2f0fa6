import {
  EACCES,
  ECHILD,
  EINTR,
  EINVAL,
  ENOENT,
  type Endpoint,
  EPERM,
  ESRCH,
  INTERRUPT_MESSAGE,
  Message,
  OK,
} from '@drvs/drvmm-core';
import { endingOfExit, endingOfSignal } from '@drvs/dvos/processes';
import { describe, expect, test } from '@jest/globals';
import {
  CHILD_CAUGHT,
  CHILD_IGNORED,
  PM_GETGID,
  PM_GETGROUPS,
  PM_GETPGID,
  PM_GETPID,
  PM_GETPRIORITY,
  PM_GETUID,
  PM_KILL,
  PM_MIGRATE,
  PM_SETAFFINITY,
  PM_SETEUID,
  PM_SETGID,
  PM_SETGROUPS,
  PM_SETPGID,
  PM_SETPRIORITY,
  PM_SETRLIMIT,
  PM_SETSID,
  PM_SETUID,
  PM_SIGACTION,
  PM_SPAWN,
  PM_WAITPID,
  SOFT,
  STATUS_CONTINUED,
  STATUS_STOPPED,
  WAIT_CONTINUED,
  WAIT_NOHANG,
  WAIT_UNTRACED,
} from '../../../abi/pm-calls.js';
import { VfsHarness } from '../../../storage/vfs/testing/vfs-harness.js';
import { Accounts } from '../../userland/accounts.js';
import { Pm } from './pm.js';
import type { SpawnRequest } from './state.js';
import { type ProcessEntry, ProcessTable } from './table.js';

const settled = () => new Promise((resolve) => setImmediate(resolve));

const ROW = { command: '', programHash: '', startedAt: 0, index: 0 };

/** Process 1, whom a user started, and its child 2. */
function build() {
  const table = new ProcessTable({ lastPid: 0, lastGeneration: 0 });
  const parent = table.add(ROW)!;
  const child = table.add(ROW, parent)!;
  const replies: { to: Endpoint; type: number; word: number }[] = [];
  const signals: [pid: number, signal: number][] = [];
  const migrations: { entry: ProcessEntry; index: number; done: (status: number) => void }[] = [];
  const spawns: SpawnRequest[] = [];
  const putBack: Endpoint[] = [];
  const pm = new Pm(
    {
      reply: (to, message) => void replies.push({ to, type: message.type, word: message.words[2]! }),
      notify: () => {},
      isOwn: () => {},
      post: () => {},
      putBack: (caller) => void putBack.push(caller),
      now: () => 0,
    },
    table,
    {
      signal: async (entry, signal) => void signals.push([entry.pid, signal]),
      signalGroup: async (entries, signal) => {
        for (const { pid } of entries) signals.push([pid, signal]);
      },
      migrate: (entry, index, done) => void migrations.push({ entry, index, done }),
      hasNode: (index) => index < 2,
      nodes: () => [0, 1],
      setTerms: async (entry, terms) => {
        entry.terms = terms;
        return OK;
      },
      setCredentials: (entry, credentials) => {
        entry.credentials = credentials;
      },
      trackInProgress: async (work) => work(),
      accounts: new Accounts(new VfsHarness().vfs.control),
      origins: {
        spawn: async (_parent, request) => spawns.push(request) + 40,
        fork: async () => 50,
        exec: async () => ENOENT,
      },
    },
  );
  const ask = (source: Endpoint, type: number, words: number[], data = new Uint8Array(0)) => {
    const message = new Message();
    message.words.set([source, type, ...words]);
    pm.onMessage(message, data);
    return replies.at(-1);
  };
  const call = (source: Endpoint, type: number, a = 0, b = 0) => ask(source, type, [a, b]);
  return { table, parent, child, pm, ask, call, replies, signals, migrations, spawns, putBack };
}

describe('PM', () => {
  test('returns a process’s pid and parent', () => {
    const { child, call } = build();
    expect(call(child.endpoint, PM_GETPID)).toEqual({ to: child.endpoint, type: 2, word: 1 });
  });

  test('keeps priorities, limits and nodes, which children begin with', async () => {
    const { table, parent, child, pm, ask, call, replies } = build();
    call(parent.endpoint, PM_SETPRIORITY, child.pid, 45);
    await settled();
    expect(call(parent.endpoint, PM_GETPRIORITY, child.pid)?.type).toBe(20 - 19);
    expect(call(parent.endpoint, PM_GETPRIORITY, 77)?.type).toBe(ESRCH);
    const limit = async (resource: number, soft: number, hard: number) => {
      const message = new Message();
      message.words.set([child.endpoint, PM_SETRLIMIT, resource]);
      message.doubles.set([soft, hard], SOFT);
      pm.onMessage(message, new Uint8Array(0));
      await settled();
      return replies.at(-1)!.type;
    };
    expect(await limit(7, 100, 200)).toBe(OK);
    expect(child.terms.limits.files).toEqual({ soft: 100, hard: 200 });
    expect(await limit(7, 200, 150)).toBe(EINVAL);
    expect(await limit(7, 10, -1)).toBe(EPERM);
    expect(await limit(4, 10, 10)).toBe(EINVAL);
    expect(await limit(6, 3, 3)).toBe(OK);
    ask(child.endpoint, PM_SETAFFINITY, [0], new Uint8Array([0b10]));
    await settled();
    expect(ask(child.endpoint, PM_SETAFFINITY, [0], new Uint8Array([0b100]))?.type).toBe(EINVAL);
    const grandchild = table.add(ROW, child)!;
    expect(grandchild.terms).toMatchObject({ nice: 19, nodes: [1], limits: { files: { soft: 100 } } });
    // Three processes descend from the first: as many as may.
    expect(table.add(ROW, child)).toBeNull();
    expect(table.add(ROW, parent)).not.toBeNull();
  });

  test('refuses who is no process', () => {
    const { call } = build();
    expect(call(99 as Endpoint, PM_GETPID)?.type).toBe(EPERM);
  });

  test('passes signals on, asks with signal 0, refuses unknown pids and signals', () => {
    const { table, parent, child, call, signals } = build();
    expect(call(parent.endpoint, PM_KILL, 2, 15)?.type).toBe(OK);
    expect(call(parent.endpoint, PM_KILL, 2, 0)?.type).toBe(OK);
    expect(signals).toEqual([[2, 15]]);
    expect(call(parent.endpoint, PM_KILL, 2, 77)?.type).toBe(EINVAL);
    expect(call(parent.endpoint, PM_KILL, 5, 15)?.type).toBe(ESRCH);
    table.end(child, endingOfExit(0), 0);
    // A zombie can still be named; once its parent knows, it is nobody.
    expect(call(parent.endpoint, PM_KILL, 2, 15)?.type).toBe(OK);
    expect(signals.length).toBe(1);
    call(parent.endpoint, PM_WAITPID, 2);
    expect(call(parent.endpoint, PM_KILL, 2, 15)?.type).toBe(ESRCH);
  });

  test('a signal reaches a whole group, or all but its sender', () => {
    const { table, parent, child, call, signals } = build();
    call(child.endpoint, PM_SETPGID);
    const other = table.add(ROW, child)!;
    expect(call(parent.endpoint, PM_KILL, -child.pid, 2)?.type).toBe(OK);
    expect(signals).toEqual([
      [child.pid, 2],
      [other.pid, 2],
    ]);
    call(parent.endpoint, PM_KILL, -1, 15);
    expect(signals.slice(2)).toEqual([
      [2, 15],
      [other.pid, 15],
    ]);
    expect(call(parent.endpoint, PM_KILL, -77, 15)?.type).toBe(ESRCH);
  });

  test('a signal to oneself has its effect before the call returns', async () => {
    const { parent, call, signals, replies } = build();
    call(parent.endpoint, PM_KILL, 0, 10);
    expect(signals.length).toBe(2);
    expect(replies).toEqual([]);
    await settled();
    expect(replies[0]?.type).toBe(OK);
  });

  test('replies to a migration request when the move is over', () => {
    const { parent, call, replies, migrations } = build();
    const { endpoint } = parent;
    expect(call(endpoint, PM_MIGRATE, 0, 1)).toBeUndefined();
    expect(migrations[0]).toMatchObject({ index: 1, entry: { pid: 1 } });
    migrations[0]!.done(OK);
    expect(replies).toEqual([{ to: endpoint, type: OK, word: 0 }]);
    parent.state = 'alive';
    expect(call(endpoint, PM_MIGRATE, 0, 0)?.type).toBe(OK);
    expect(migrations.length).toBe(1);
    expect(call(endpoint, PM_MIGRATE, 0, 7)?.type).toBe(EINVAL);
    expect(call(endpoint, PM_MIGRATE, 44, 1)?.type).toBe(ESRCH);
    expect(call(endpoint, 9999)?.type).toBe(EINVAL);
  });

  test('reads what is to be spawned, and refuses a request that does not add up', async () => {
    const { parent, ask, spawns, replies } = build();
    const data = Buffer.concat([Buffer.from('bin/ls-l\0ls\0A=1\0'), Buffer.from(Int32Array.of(1, 7).buffer)]);
    ask(parent.endpoint, PM_SPAWN, [3, 6, 6, 4, 1, 1 | (2 << 8)], data);
    await settled();
    expect(replies).toEqual([{ to: parent.endpoint, type: 41, word: 0 }]);
    expect(spawns[0]).toMatchObject({
      directory: 3,
      args: ['-l', 'ls'],
      env: ['A=1'],
      files: [[1, 7]],
      foundsGroup: true,
      isForeground: false,
      index: 1,
    });
    expect(Buffer.from(spawns[0]!.path).toString()).toBe('bin/ls');
    expect(ask(parent.endpoint, PM_SPAWN, [3, 6, 6, 99, 1, 0], data)?.type).toBe(EINVAL);
    expect(ask(parent.endpoint, PM_SPAWN, [3, -6, 18, 4, 1, 0], data)?.type).toBe(EINVAL);
    expect(ask(parent.endpoint, PM_SPAWN, [3, 6, 5, 5, 1, 0], data)?.type).toBe(EINVAL);
    expect(ask(parent.endpoint, PM_SPAWN, [3, 6, 6, 4, 1, 9 << 8], data)?.type).toBe(EINVAL);
    expect(spawns.length).toBe(1);
  });

  test('keeps a U+FEFF at the start of the arguments and of the environment', async () => {
    const { parent, ask, spawns } = build();
    ask(parent.endpoint, PM_SPAWN, [3, 2, 5, 7, 0, 0], Buffer.from('ls\uFEFFa\0\uFEFFA=1\0'));
    await settled();
    expect(spawns[0]).toMatchObject({ args: ['\uFEFFa'], env: ['\uFEFFA=1'] });
  });
});

describe('wait', () => {
  test('a parent that waits is notified when a child ends, and once only', () => {
    const { table, parent, child, call, replies } = build();
    call(parent.endpoint, PM_WAITPID, -1);
    expect(replies).toEqual([]);
    table.end(child, endingOfExit(3), 0);
    expect(replies).toEqual([{ to: parent.endpoint, type: 2, word: 3 << 8 }]);
    expect(call(parent.endpoint, PM_WAITPID, -1)?.type).toBe(ECHILD);
  });

  test('an end before the question is kept: the child is a zombie until then', () => {
    const { table, parent, child, call } = build();
    table.end(child, endingOfSignal(9), 0);
    expect(table.isZombie(child)).toBe(true);
    expect([...table.present()]).toContain(child);
    expect(call(parent.endpoint, PM_WAITPID, 2)).toMatchObject({ type: 2, word: 9 });
    expect([...table.present()]).toEqual([parent]);
  });

  test('WNOHANG returns at once; a stop and a continuation are reported on request', () => {
    const { table, parent, child, call } = build();
    const { endpoint } = parent;
    expect(call(endpoint, PM_WAITPID, -1, WAIT_NOHANG)?.type).toBe(0);
    table.report(child, STATUS_STOPPED | (20 << 8));
    expect(call(endpoint, PM_WAITPID, -1, WAIT_NOHANG)?.type).toBe(0);
    const stopped = { type: 2, word: STATUS_STOPPED | (20 << 8) };
    expect(call(endpoint, PM_WAITPID, -1, WAIT_NOHANG | WAIT_UNTRACED)).toMatchObject(stopped);
    expect(call(endpoint, PM_WAITPID, -1, WAIT_NOHANG | WAIT_UNTRACED)?.type).toBe(0);
    table.report(child, STATUS_CONTINUED);
    expect(call(endpoint, PM_WAITPID, -1, WAIT_NOHANG | WAIT_UNTRACED)?.type).toBe(0);
    expect(call(endpoint, PM_WAITPID, -1, WAIT_CONTINUED)?.word).toBe(STATUS_CONTINUED);
    expect(call(endpoint, PM_WAITPID, -1, 64)?.type).toBe(EINVAL);
  });

  test('it waits for the child, or the group, that is meant', () => {
    const { table, parent, child, call, replies } = build();
    const second = table.add(ROW, parent)!;
    expect(call(parent.endpoint, PM_SETPGID, second.pid, 0)?.type).toBe(OK);
    replies.length = 0;
    call(parent.endpoint, PM_WAITPID, -second.pid);
    table.end(child, endingOfExit(0), 0);
    expect(replies).toEqual([]);
    table.end(second, endingOfExit(1), 0);
    expect(replies).toEqual([{ to: parent.endpoint, type: 3, word: 1 << 8 }]);
    expect(call(parent.endpoint, PM_WAITPID, 0)?.type).toBe(child.pid);
  });

  test('orphans become children of the DRVM, which lets no zombie stand', () => {
    const { table, parent, child, call } = build();
    const grandchild = table.add(ROW, child)!;
    const dead = table.add(ROW, child)!;
    table.end(dead, endingOfExit(0), 0);
    table.end(child, endingOfExit(0), 0);
    expect(table.isZombie(dead)).toBe(false);
    expect(call(grandchild.endpoint, PM_GETPID)?.word).toBe(0);
    table.end(grandchild, endingOfExit(0), 0);
    expect([...table.present()]).toEqual([parent, child]);
  });

  test('a parent that catches SIGCHLD gets it, and one that ignores it has no zombies', () => {
    const { table, parent, child, call, signals } = build();
    call(parent.endpoint, PM_SIGACTION, CHILD_CAUGHT);
    const second = table.add(ROW, parent)!;
    table.end(child, endingOfExit(0), 0);
    expect(signals).toEqual([[parent.pid, 17]]);
    call(parent.endpoint, PM_SIGACTION, CHILD_IGNORED);
    call(parent.endpoint, PM_WAITPID, second.pid);
    table.end(second, endingOfExit(0), 0);
    expect(table.isZombie(second)).toBe(false);
    expect(call(parent.endpoint, PM_WAITPID, second.pid)?.type).toBe(ECHILD);
    expect(signals.length).toBe(1);
  });

  test('a signal ends the waiting with EINTR, and nothing is lost', () => {
    const { table, parent, child, call, replies } = build();
    call(parent.endpoint, PM_WAITPID, -1);
    call(parent.endpoint, INTERRUPT_MESSAGE);
    call(parent.endpoint, INTERRUPT_MESSAGE);
    expect(replies).toEqual([{ to: parent.endpoint, type: EINTR, word: 0 }]);
    table.end(child, endingOfExit(0), 0);
    expect(call(parent.endpoint, PM_WAITPID, -1)?.type).toBe(child.pid);
  });

  test('who waits is given back when the primary moves, and is forgotten when it waits no longer', () => {
    const { table, parent, child, pm, call, putBack, replies } = build();
    call(parent.endpoint, PM_WAITPID, -1);
    pm.putBackWaiting();
    expect(putBack).toEqual([parent.endpoint]);
    call(parent.endpoint, PM_WAITPID, -1);
    pm.onCancelled(parent.endpoint);
    table.end(child, endingOfExit(0), 0);
    expect(replies).toEqual([]);
    expect(table.isZombie(child)).toBe(true);
  });
});

describe('process groups and sessions', () => {
  test('a child begins in those of its parent, and may found its own', () => {
    const { parent, child, call } = build();
    expect(call(child.endpoint, PM_GETPGID, 0)).toMatchObject({ type: 1, word: 1 });
    expect(call(child.endpoint, PM_SETSID)?.type).toBe(child.pid);
    expect(call(parent.endpoint, PM_GETPGID, child.pid)).toMatchObject({ type: child.pid, word: child.pid });
    // Whoever leads a group cannot found a session, nor leave its own.
    expect(call(child.endpoint, PM_SETSID)?.type).toBe(EPERM);
    expect(call(child.endpoint, PM_SETPGID, 0, 1)?.type).toBe(EPERM);
  });

  test('one joins groups of its own session alone, and moves itself and its children alone', () => {
    const { table, parent, child, call } = build();
    const stranger = table.add(ROW)!;
    expect(call(parent.endpoint, PM_SETPGID, child.pid, stranger.pid)?.type).toBe(EPERM);
    expect(call(parent.endpoint, PM_SETPGID, child.pid, -2)?.type).toBe(EINVAL);
    expect(call(parent.endpoint, PM_SETPGID, stranger.pid, 0)?.type).toBe(ESRCH);
    expect(call(parent.endpoint, PM_SETPGID, child.pid, child.pid)?.type).toBe(OK);
    expect(call(child.endpoint, PM_SETPGID, 0, parent.pid)?.type).toBe(OK);
  });
});

describe('users and groups', () => {
  const ANA = 1000;
  const LUIS = 1001;

  test('a process begins as root, and its children as what it is', () => {
    const { table, child, ask, call } = build();
    expect(call(child.endpoint, PM_GETUID)).toMatchObject({ type: 0, word: 0 });
    ask(child.endpoint, PM_SETGROUPS, [], new Uint8Array(Int32Array.of(7, 9).buffer));
    call(child.endpoint, PM_SETGID, 50);
    expect(call(child.endpoint, PM_SETUID, ANA)?.type).toBe(OK);
    const grandchild = table.add(ROW, child)!;
    expect(call(grandchild.endpoint, PM_GETUID)).toMatchObject({ type: ANA, word: ANA });
    expect(call(grandchild.endpoint, PM_GETGID)).toMatchObject({ type: 50, word: 50 });
    expect(call(grandchild.endpoint, PM_GETGROUPS)?.type).toBe(2);
  });

  test('who is not root goes only to and fro between its real and its saved user', () => {
    const { child, ask, call } = build();
    const { endpoint } = child;
    expect(call(endpoint, PM_SETUID, -1)?.type).toBe(EINVAL);
    // As a server of root that works for a user, and comes back.
    expect(call(endpoint, PM_SETEUID, ANA)?.type).toBe(OK);
    expect(call(endpoint, PM_GETUID)).toMatchObject({ type: 0, word: ANA });
    expect(call(endpoint, PM_SETEUID, LUIS)?.type).toBe(EPERM);
    expect(call(endpoint, PM_SETEUID, 0)?.type).toBe(OK);
    expect(call(endpoint, PM_SETUID, ANA)?.type).toBe(OK);
    expect(call(endpoint, PM_SETUID, 0)?.type).toBe(EPERM);
    expect(call(endpoint, PM_SETGID, 50)?.type).toBe(EPERM);
    expect(ask(endpoint, PM_SETGROUPS, [], new Uint8Array(4))?.type).toBe(EPERM);
  });

  test('signals and terms reach only processes of the same user, but for those of root', async () => {
    const { table, parent, child, call, signals } = build();
    const other = table.add(ROW, parent)!;
    const stranger = table.add(ROW)!;
    call(child.endpoint, PM_SETUID, ANA);
    for (const { endpoint } of [other, stranger]) call(endpoint, PM_SETUID, LUIS);
    expect(call(child.endpoint, PM_KILL, other.pid, 15)?.type).toBe(EPERM);
    expect(call(child.endpoint, PM_KILL, other.pid, 0)?.type).toBe(EPERM);
    expect(call(child.endpoint, PM_MIGRATE, other.pid, 1)?.type).toBe(EPERM);
    expect(call(child.endpoint, PM_SETPRIORITY, other.pid, 5)?.type).toBe(EPERM);
    expect(call(child.endpoint, PM_SETPRIORITY, 0, -5)?.type).toBe(EACCES);
    expect(signals).toEqual([]);
    // SIGCONT, within the session.
    expect(call(child.endpoint, PM_KILL, other.pid, 18)?.type).toBe(OK);
    expect(call(child.endpoint, PM_KILL, stranger.pid, 18)?.type).toBe(EPERM);
    expect(call(other.endpoint, PM_KILL, stranger.pid, 15)?.type).toBe(OK);
    expect(call(parent.endpoint, PM_KILL, child.pid, 15)?.type).toBe(OK);
    // Of a group, those that it may.
    signals.length = 0;
    call(child.endpoint, PM_KILL, 0, 10);
    expect(signals).toEqual([[child.pid, 10]]);
  });
});
