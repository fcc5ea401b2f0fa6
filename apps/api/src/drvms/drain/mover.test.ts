import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { between, Mover } from './mover.js';

const MOVE = { pid: 1, from: 'a', to: 'b' };

function refuse(code) {
  throw new DrvsError(code, 'refused', { hint: 'A remedy.' });
}

/** A DRVM whose processes are all on node a. Time passes only while the mover sleeps. */
function site(count = 1, { dvos, deadlineMs = Infinity, ...more } = {}) {
  const stop = new AbortController();
  const slices = ['a', 'b'].map((name, index) => ({ index, nodeId: name, node: { name } }));
  const world = {
    rows: Array.from({ length: count }, (_, n) => ({ pid: n + 1, node: 'a', state: 'running' })),
    homeIndex: 0,
    nowMs: 0,
    requests: [],
    log: [],
    stop,
    onList() {},
    onRequest(_row) {},
    onSleep() {},
    move: (move = MOVE) => mover.move('id', move, options),
    moveIfNeeded: () => mover.moveIfNeeded('id', MOVE, options),
    moveAll: (place = between('a', 'b')) => mover.moveAll('id', place, options),
  };
  const options = {
    operationId: 'op',
    key: 'step',
    withinMs: 60_000,
    operationLeftMs: () => deadlineMs - world.nowMs,
    signal: stop.signal,
    log: (line) => world.log.push(String(line)),
    ...more,
  };
  const work = {
    drvm: async (id) => ({ id, name: 'lab', dvos, homeIndex: world.homeIndex, slices }),
    async processes() {
      world.onList();
      return structuredClone(world.rows);
    },
  };
  const transport = {
    async callContainer(primary, _drvmId, _method, params, { timeoutMs }) {
      world.requests.push({ ...params, at: primary.name, timeoutMs });
      const row = world.rows.find(({ pid }) => pid === params.pid);
      await world.onRequest(row);
      row.node = params.to;
      return { result: { pid: row.pid, to: row.node, bytes: 100, pauseMs: row.pid } };
    },
  };
  const clock = {
    nowMs: () => world.nowMs,
    async sleep(ms, signal) {
      world.nowMs += ms;
      world.onSleep();
      signal.throwIfAborted();
    },
  };
  const mover = new Mover(work, transport, clock);
  return world;
}

function timeOut(world) {
  world.nowMs += world.requests.at(-1).timeoutMs;
  refuse('Timeout');
}

/** Another migration takes process 1 just before the first request, and leaves it on `node` after `durationMs`. */
function contested(node, durationMs = 30_000, count = 1) {
  const world = site(count);
  world.onRequest = (row) => {
    if (world.nowMs >= durationMs) return;
    row.state = 'migrating';
    refuse('MigrationUnderWay');
  };
  world.onSleep = () => world.nowMs >= durationMs && Object.assign(world.rows[0], { node, state: 'running' });
  return world;
}

describe.each(['move', 'moveIfNeeded', 'moveAll'])('%s', (method) => {
  it('waits for another migration, logs that once, and moves a process that it left behind', async () => {
    const world = contested('a');
    await world[method]();
    expect(world.rows[0].node).toBe('b');
    expect(world.requests).toHaveLength(2);
    expect(world.log).toEqual(['waiting to move process 1: refused']);
  });

  it('leaves a process where another migration took it', async () => {
    const world = contested('c');
    const expected = {
      move: { code: 'MigrationUnderWay' },
      moveIfNeeded: { skipped: msg`process ${1} has gone to ${'c'} meanwhile` },
      moveAll: { moved: { processes: 0 }, stuck: [] },
    };
    expect(await world[method]().catch((error) => error)).toMatchObject(expected[method]);
    expect(world.rows[0].node).toBe('c');
  });

  it('fails with MigrationUnderWay if the other migration outlasts the deadline', async () => {
    const world = contested('a', Infinity);
    await expect(world[method]()).rejects.toMatchObject({ code: 'MigrationUnderWay' });
    expect(Math.ceil(world.nowMs / 1_000)).toBe(60);
  });

  it('stops waiting when it is cancelled', async () => {
    const world = contested('a');
    const reason = new DrvsError('Cancelled', 'It was cancelled');
    world.onSleep = () => world.stop.abort(reason);
    await expect(world[method]()).rejects.toBe(reason);
  });

  it('repeats a request whose response was lost, with the same key, at the current primary', async () => {
    const world = site();
    world.onRequest = (row) => {
      if (world.homeIndex === 1) return;
      [row.node, world.homeIndex] = ['b', 1];
      refuse('NodeUnreachable');
    };
    await world[method]();
    const [first, second] = world.requests;
    expect(second).toEqual({ ...first, at: 'b', timeoutMs: 59_800 });
  });

  it('reports that a migration may continue after a timeout', async () => {
    const world = site();
    world.onRequest = () => refuse('Timeout');
    await expect(world[method]()).rejects.toMatchObject({
      code: 'Timeout',
      hint: expect.stringContaining('drvs ps lab'),
    });
    expect(world.requests).toHaveLength(1);
  });

  it('waits for the slow move of a task, with the same key', async () => {
    const world = site(1, { dvos: 'linux' });
    world.onRequest = () => world.requests.length < 4 && refuse('Timeout');
    await world[method]();
    expect(world.rows[0].node).toBe('b');
    expect(new Set(world.requests.map(({ requestKey }) => requestKey)).size).toBe(1);
    expect(world.log).toEqual(['the move of process 1 to b is slow; waiting for it']);
  });

  it.each([
    ['at the deadline of its operation', { deadlineMs: 105_000 }, 105],
    ['after an hour', {}, 3_660],
    ['when it is cancelled', { cancel: AbortSignal.abort() }, 60],
    ['of a guest at once', { dvos: 'vm' }, 60],
  ])('stops waiting for a slow move %s', async (_, more, seconds) => {
    const world = site(1, { dvos: 'linux', ...more });
    world.onRequest = () => timeOut(world);
    await expect(world[method]()).rejects.toMatchObject({ code: 'Timeout' });
    expect(world.nowMs).toBe(seconds * 1_000);
  });

  it('fails with the reason of a primary that reports a stall', async () => {
    const world = site(1, { dvos: 'linux' });
    world.onRequest = () => {
      throw new DrvsError('Timeout', 'b hangs', { details: { isStalled: true } });
    };
    await expect(world[method]()).rejects.toThrow('b hangs');
    expect(world.requests).toHaveLength(1);
  });

  it('gives a move no more time if its primary does not respond', async () => {
    const world = site(1, { dvos: 'linux' });
    world.onRequest = () => {
      world.onList = () => refuse('Timeout');
      refuse('Timeout');
    };
    await expect(world[method]()).rejects.toMatchObject({ hint: expect.stringContaining('drvs ps lab') });
    expect(world.requests).toHaveLength(1);
  });
});

it('a batch stops waiting for its slow moves once one has stalled', async () => {
  const world = site(2, { dvos: 'linux' });
  world.onRequest = async ({ pid }) => {
    if (pid === 1) throw new DrvsError('Timeout', 'b hangs', { details: { isStalled: true } });
    await nextTurn();
    timeOut(world);
  };
  await expect(world.moveAll()).rejects.toThrow('b hangs');
  expect(world.nowMs).toBe(60_000);
});

describe('a requested move', () => {
  it.each(['MigrationFailed', 'NotFound', 'StateConflict', 'InvalidInput'])(
    'reports %s after one request',
    async (code) => {
      const world = site();
      world.onRequest = () => refuse(code);
      await expect(world.move({ ...MOVE, mode: 'pre-copy' })).rejects.toMatchObject({
        code,
        message: 'a: refused',
        hint: 'A remedy.',
      });
      expect(world.requests).toMatchObject([{ requestKey: 'op', mode: 'pre-copy' }]);
    },
  );
});

describe('a planned move', () => {
  it('sends no request for a process that is on its target', async () => {
    const world = site();
    world.rows[0].node = 'b';
    expect(await world.moveIfNeeded()).toEqual({ skipped: msg`process ${1} is on ${'b'} already` });
    expect(world.requests).toEqual([]);
  });

  it('fails only if the process is still on its source', async () => {
    const world = site();
    world.onRequest = () => refuse('MigrationFailed');
    await expect(world.moveIfNeeded()).rejects.toThrow('it stays on a: refused');
    world.onRequest = () => world.rows.pop() && refuse('MigrationFailed');
    expect(await world.moveIfNeeded()).toEqual({ skipped: msg`process ${1} has ended` });
  });
});

describe('a batch', () => {
  it('moves the chosen processes four at a time, and adds up their figures', async () => {
    const world = site(9);
    let [running, peak] = [0, 0];
    world.onRequest = async () => {
      peak = Math.max(peak, ++running);
      await nextTurn();
      running--;
    };
    const { moved } = await world.moveAll(between('a', 'b', [1, 2, 3, 4, 5, 6]));
    expect(moved).toEqual({ processes: 6, bytes: 600, pauseMs: 6, home: false });
    expect(peak).toBe(4);
  });

  it('tries a failed process three times and a pinned one once, and moves the rest', async () => {
    const world = site(5);
    world.onRequest = (row) => {
      if (row.pid === 2) row.pinned = 'it uses io_uring';
      const code = ['MigrationFailed', 'MigrationFailed', 'NotFound', 'StateConflict'][row.pid - 1];
      if (code) refuse(code);
    };
    expect(await world.moveAll()).toMatchObject({
      moved: { processes: 1 },
      stuck: [
        { pid: 1, error: { code: 'MigrationFailed' } },
        { pid: 2, pinned: 'it uses io_uring' },
      ],
    });
    expect(world.requests.map(({ pid }) => pid)).toEqual([1, 2, 3, 4, 5, 1, 1]);
    expect(new Set(world.requests.map(({ requestKey }) => requestKey)).size).toBe(7);
  });

  it('chooses the target again after a failure', async () => {
    const world = site();
    const targets = ['b', 'c'];
    world.onRequest = () => targets.length > 0 && refuse('MigrationFailed');
    expect((await world.moveAll(() => new Map([[1, targets.shift()]]))).stuck).toEqual([]);
    expect(world.rows[0].node).toBe('c');
  });

  it('fails with any other refusal, unless the process has left meanwhile', async () => {
    const world = site();
    world.onRequest = () => refuse('InvalidInput');
    await expect(world.moveAll()).rejects.toMatchObject({ code: 'InvalidInput' });
    world.onRequest = (row) => Object.assign(row, { node: 'b' }) && refuse('InvalidInput');
    expect((await world.moveAll()).stuck).toEqual([]);
  });

  it('starts no further migration after a wait has reached the deadline', async () => {
    const world = contested('a', Infinity, 9);
    await expect(world.moveAll()).rejects.toMatchObject({ code: 'MigrationUnderWay' });
    expect(world.requests).toHaveLength(4);
  });
});

it('no other file of the API requests a migration', () => {
  const cwd = join(import.meta.dirname, '../..');
  // As an argument, the name is a method or a job, except after the actor of an audit entry.
  const request = /(?:(?<!actor),|\(|method:)\s*'process\.migrate'\s*,/;
  const callers = globSync('**/*.ts', { cwd, exclude: ['gen/**', '**/*.test.ts'] }).filter((path) =>
    request.test(readFileSync(join(cwd, path), 'utf8')),
  );
  expect(callers).toEqual(['drvms/drain/mover.ts']);
});

describe('a batch with a job and its container', () => {
  const withContainer = () => {
    const world = site(2);
    world.rows[1].movesWith = 1;
    return world;
  };

  it('requests one move, to the job’s target', async () => {
    const world = withContainer();
    const { moved } = await world.moveAll(
      () =>
        new Map([
          [2, 'c'],
          [1, 'b'],
        ]),
    );
    expect(world.requests).toMatchObject([{ pid: 1, to: 'b' }]);
    expect(moved.processes).toBe(2);
  });

  it('reports the job as pinned by its container, and does not try again', async () => {
    const world = withContainer();
    world.onRequest = () => {
      world.rows[1].pinned = 'a FIFO';
      refuse('MigrationFailed');
    };
    expect((await world.moveAll()).stuck).toMatchObject([{ pid: 1, pinned: 'a FIFO' }]);
    expect(world.requests).toHaveLength(1);
  });
});
