import { readFileSync } from 'node:fs';
import {
  E2BIG,
  EACCES,
  EAGAIN,
  EDEADLK,
  EEXIST,
  EINTR,
  EINVAL,
  EMSGSIZE,
  ENOENT,
  ENOLCK,
  ENOSPC,
  ENOTCONN,
  type Endpoint,
  EPERM,
  ESRCH,
  GROUP_WINDOW_BYTES,
  GroupEventKind,
  INTERRUPT_MESSAGE,
  MAX_GROUP_EVENT_BYTES,
  MAX_GROUPS_PER_PROCESS,
  MAX_HOLDS,
  MAX_HOLDS_PER_PROCESS,
  MAX_MEMBERS_PER_GROUP,
  Message,
  OK,
  SUSPENDED,
} from '@drvs/drvmm-core';
import { beforeEach, describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { type Credentials, ROOT } from '../../abi/credentials.js';
import * as calls from '../../abi/ds-calls.js';
import type { ServerPort } from '../../abi/server.js';
import { DsHandover, DsServer, MAX_UNDELIVERED_CHANGES } from './ds.js';

const { DS_EXCLUSIVE, DS_NOHANG, DS_SHARED, DS_WITH_STATE } = calls;
const [A, B, C, D] = [101, 102, 103, 104];

/** DS with callers. */
class World {
  nowMs = 0;
  /** The reply to each caller's latest call; null while it waits. */
  readonly replies = new Map<number, { message: Message; data: Buffer } | null>();
  readonly users = new Map<number, Credentials>();
  readonly dead = new Set<number>();
  readonly #givenBack: [Message, Uint8Array][] = [];
  readonly #port: ServerPort = {
    reply: (to, original, data) => {
      if (this.replies.get(to) !== null) throw new Error(`${to} gets a reply, but does not wait`);
      const message = new Message();
      message.copyFrom(original);
      this.replies.set(to, { message, data: Buffer.from(data ?? []) });
    },
    putBack: (_caller, message, data) => void this.#givenBack.push([message, data]),
    now: () => this.nowMs,
    notify() {},
    post() {},
    isOwn() {},
  };
  ds: DsServer;

  constructor(handover?: DsHandover) {
    this.ds = this.#start(handover);
  }

  #start(handover?: DsHandover): DsServer {
    return new DsServer(
      this.#port,
      (endpoint) => (this.dead.has(endpoint) ? undefined : (this.users.get(endpoint) ?? ROOT)),
      handover,
    );
  }

  /** `words` from word 3 on. @returns the status so far */
  ask(who: number, type: number, name: string, words: number[] = [], value = ''): number {
    const message = new Message();
    message.words.set([who, type, Buffer.byteLength(name), ...words]);
    if (type !== INTERRUPT_MESSAGE) this.replies.set(who, null);
    const data = Buffer.from(name + value);
    this.ds.onMessage(message, data);
    data.fill(0);
    return this.status(who);
  }

  status(who: number): number {
    return this.replies.get(who)?.message.type ?? SUSPENDED;
  }

  kill(who: number): void {
    this.dead.add(who);
    this.replies.delete(who);
    this.ds.control.detach(who as Endpoint);
  }

  /** Another instance takes over, and after `meanwhile` is asked the waiting calls, last first. */
  move(meanwhile = () => {}): void {
    this.ds.control.putBackWaiting();
    this.ds = this.#start(DsHandover.parse(JSON.parse(JSON.stringify(this.ds.control.handover()))));
    meanwhile();
    for (const [message, data] of this.#givenBack.splice(0).reverse()) this.ds.onMessage(message, data);
  }
}

let world: World;
beforeEach(() => {
  world = new World();
});

const statuses = (...all: number[]) => all.map((who) => world.status(who));
const interrupt = (who: number) => world.ask(who, INTERRUPT_MESSAGE, '');

test('names that come and go do not pile up for a subscriber that never asks', () => {
  world.ask(A, calls.DS_SUBSCRIBE, '');
  for (let name = 0; name < 10_000; name++)
    for (const call of [calls.DS_PUBLISH, calls.DS_DELETE]) world.ask(B, call, String(name));
  expect(world.ds.subscriptions.get(A as Endpoint)!.changed.size).toBe(4_096);
});

const textFor = (who: number) => world.replies.get(who)!.data.toString();

test('many subscribers that never ask are bounded together, and one that keeps up is not harmed', () => {
  for (let who = A; who < A + 200; who++) world.ask(who, calls.DS_SUBSCRIBE, '');
  for (let name = 0; name < 1_000; name++) {
    world.ask(A, calls.DS_PUBLISH, String(name));
    world.ask(A, calls.DS_CHECK, '');
    expect(textFor(A)).toBe(String(name));
  }
  const untold = world.ds.control.handover().subscriptions.flatMap(([, , names]) => names);
  expect(untold.length).toBeLessThanOrEqual(MAX_UNDELIVERED_CHANGES);
  expect(world.ask(B, calls.DS_CHECK, '')).toBe(EINVAL);
});

test('a subscription that its process’s death has overtaken is not kept', () => {
  world.kill(A);
  expect([world.ask(A, calls.DS_SUBSCRIBE, ''), world.ds.subscriptions.size]).toEqual([ESRCH, 0]);
});

test('a value does not change with the buffer in which it came', () => {
  world.ask(A, calls.DS_PUBLISH, 'name', [], 'value');
  world.ask(B, calls.DS_RETRIEVE, 'name');
  expect(textFor(B)).toBe('value');
});

describe.each(['uid:7/x', 'gid:70/x', 'gid:71/x'])('the name %s', (name) => {
  const stranger = { ...ROOT, euid: 70, egid: 7 };
  beforeEach(() => {
    world.users.set(A, { ...ROOT, euid: 7, egid: 70, groups: [71] }).set(B, stranger);
  });

  test('serves its owner and root alone', () => {
    const { DS_PUBLISH, DS_RETRIEVE, DS_DELETE, DS_LOCK, DS_LEADER, DS_BARRIER, DS_GROUP_JOIN } = calls;
    for (const call of [DS_PUBLISH, DS_RETRIEVE, DS_DELETE, DS_LOCK, DS_LEADER, DS_BARRIER, DS_GROUP_JOIN]) {
      const refused = [A, B, C].filter((who) => world.ask(who, call, name, [DS_SHARED, 1]) === EACCES);
      expect(refused).toEqual([B]);
    }
    world.users.set(A, stranger);
    for (const call of [calls.DS_UNLOCK, calls.DS_GROUP_LEAVE]) expect(world.ask(A, call, name)).toBe(OK);
  });

  test('is neither listed nor reported to others', () => {
    for (const who of [A, B]) world.ask(who, calls.DS_SUBSCRIBE, '');
    world.ask(C, calls.DS_PUBLISH, name);
    expect([A, B].map((who) => world.ask(who, calls.DS_LIST, ''))).toEqual([name.length + 1, 0]);
    expect([A, B].map((who) => world.ask(who, calls.DS_CHECK, ''))).toEqual([name.length, SUSPENDED]);
  });
});

describe('locks', () => {
  const lock = (who: number, flags = DS_EXCLUSIVE, name = 'l') =>
    world.ask(who, calls.DS_LOCK, name, [flags]);
  const unlock = (who: number, name = 'l') => world.ask(who, calls.DS_UNLOCK, name);
  const barrier = (who: number, parties: number, name = 'b') =>
    world.ask(who, calls.DS_BARRIER, name, [0, parties]);
  const token = (who: number) => world.replies.get(who)!.message.doubles[calls.DS_TOKEN]!;

  test('a reader does not overtake a waiting writer, whichever asks the next instance first', () => {
    expect([lock(A, DS_SHARED), lock(B), lock(C, DS_SHARED)]).toEqual([OK, SUSPENDED, SUSPENDED]);
    world.move(() => unlock(A));
    expect(statuses(B, C)).toEqual([OK, SUSPENDED]);
    const before = token(B);
    world.kill(B);
    expect(token(C)).toBeGreaterThan(before);
  });

  test('tokens grow when all state is lost, and when the clock goes back', () => {
    lock(A);
    const first = token(A);
    world = new World();
    world.nowMs = 1;
    lock(A);
    world.nowMs = 0;
    lock(B, DS_EXCLUSIVE, 'other');
    expect(token(A)).toBeGreaterThan(first);
    expect(token(B)).toBeGreaterThan(token(A));
  });

  test('a signal ends a wait, also between two instances, and those behind go on', () => {
    lock(A, DS_SHARED);
    lock(B);
    lock(C, DS_SHARED);
    world.move(() => interrupt(B));
    expect(statuses(B, C)).toEqual([EINTR, OK]);
  });

  test('a grant that its caller never receives is released', () => {
    lock(A);
    lock(B);
    world.ds.control.putBackWaiting();
    unlock(A);
    expect(lock(C)).toBe(SUSPENDED);
    world.ds.onCancelled(B as Endpoint);
    expect(world.status(C)).toBe(OK);
  });

  test('a semaphore gets back the permits of the dead', () => {
    const take = (who: number, permits: number, of = 3) =>
      world.ask(who, calls.DS_SEM_ACQUIRE, 's', [0, permits, of]);
    expect([take(A, 2), take(B, 2), take(C, 1)]).toEqual([OK, SUSPENDED, SUSPENDED]);
    expect([take(D, 1, 4), take(D, 4), take(D, -1), take(D, 1, -1)]).toEqual(Array(4).fill(EINVAL));
    world.kill(A);
    expect(statuses(B, C)).toEqual([OK, OK]);
  });

  test('a barrier counts neither the dead nor the interrupted, and a call asked again once', () => {
    barrier(A, 2);
    interrupt(A);
    barrier(A, 3);
    barrier(B, 3);
    world.move();
    world.kill(A);
    expect([barrier(C, 3), barrier(D, 3), ...statuses(B, C)]).toEqual([SUSPENDED, 1, 0, 0]);
  });

  test('a condition gives the lock up, and misses no signal between two instances', () => {
    expect(world.ask(A, calls.DS_COND_WAIT, 'c', [], 'l')).toBe(EPERM);
    lock(A);
    world.ask(A, calls.DS_COND_WAIT, 'c', [], 'l');
    expect(lock(B)).toBe(OK);
    world.move(() => world.ask(B, calls.DS_COND_SIGNAL, 'c'));
    expect(statuses(A, B)).toEqual([SUSPENDED, 1]);
    unlock(B);
    expect([world.status(A), unlock(A)]).toEqual([OK, OK]);
  });

  test('a lock regained after a condition excludes the permits of a semaphore that has taken its name', () => {
    const take = (who: number) => world.ask(who, calls.DS_SEM_ACQUIRE, 'l', [0, 1, 3]);
    lock(A);
    world.ask(A, calls.DS_COND_WAIT, 'c', [], 'l');
    take(B);
    world.ask(C, calls.DS_COND_SIGNAL, 'c');
    unlock(B);
    expect([world.status(A), take(C)]).toEqual([OK, SUSPENDED]);
    unlock(A);
    expect(world.status(C)).toBe(OK);
  });

  test('the next candidate leads when the leader dies', () => {
    expect(world.ask(C, calls.DS_LEADER, 'l')).toBe(ENOENT);
    world.ask(A, calls.DS_LOCK, 'l', [DS_EXCLUSIVE], 'ana');
    world.ask(B, calls.DS_LOCK, 'l', [DS_EXCLUSIVE], 'beto');
    world.kill(A);
    world.ask(C, calls.DS_LEADER, 'l');
    expect([world.replies.get(C)!.data.toString(), token(C)]).toEqual(['beto', token(B)]);
  });

  test('misuse is refused', () => {
    lock(A);
    world.kill(D);
    expect([lock(A), unlock(B), lock(B, DS_SHARED | DS_NOHANG), lock(D)]).toEqual([
      EDEADLK,
      EPERM,
      EAGAIN,
      ESRCH,
    ]);
    expect([lock(B, 3), lock(B, 1, ''), lock(B, 1, 'x'.repeat(256))]).toEqual(Array(3).fill(EINVAL));
    expect(world.ask(B, calls.DS_LOCK, 'l', [DS_EXCLUSIVE], 'x'.repeat(257))).toBe(E2BIG);
  });

  test('holds are bounded for a process and for all', () => {
    for (let i = 0; i < MAX_HOLDS_PER_PROCESS; i++) lock(A, DS_EXCLUSIVE, `${i}`);
    expect([lock(A), lock(B)]).toEqual([ENOLCK, OK]);
    for (let i = MAX_HOLDS_PER_PROCESS + 1; i < MAX_HOLDS; i++) lock(i, DS_EXCLUSIVE, `${i}`);
    world.move();
    expect(lock(C)).toBe(ENOLCK);
    world.kill(B);
    expect(lock(C)).toBe(OK);
  });

  test('names that a process is done with take no room', () => {
    lock(A);
    const sizes = Array.from({ length: 20 }, (_, i) => {
      lock(A, DS_EXCLUSIVE, `lock ${i}`);
      unlock(A, `lock ${i}`);
      barrier(A, 1, `passed ${i}`);
      barrier(A, 2, `given up ${i}`);
      interrupt(A);
      world.ask(A, calls.DS_COND_WAIT, `condition ${i}`, [], 'l');
      world.ask(B, calls.DS_COND_SIGNAL, `condition ${i}`);
      return world.ds.control.handover().locks!.machine.length;
    });
    expect(new Set(sizes).size).toBe(1);
  });
});

describe('groups', () => {
  const LARGE = 'x'.repeat(60_000);
  const join = (who: number, flags = 0, name = 'g') => world.ask(who, calls.DS_GROUP_JOIN, name, [flags]);
  const send = (who: number, text: string, name = 'g') => world.ask(who, calls.DS_GROUP_SEND, name, [], text);
  const receive = (who: number, flags = 0, room = 65_536) =>
    world.ask(who, calls.DS_GROUP_RECEIVE, 'g', [flags, room]);

  /** All that there is for a member, as "view kind member data". */
  function drain(who: number): string[] {
    const events: string[] = [];
    while (receive(who, DS_NOHANG) >= 0) {
      const { message, data } = world.replies.get(who)!;
      const [, , kind, member, view] = message.words;
      const content = kind === GroupEventKind.View ? new Int32Array(Uint8Array.from(data).buffer) : data;
      events.push(`${view} ${GroupEventKind[kind!]} ${member} ${content}`.trim());
    }
    return events;
  }

  test('members get the same messages between the same views, from their first on', () => {
    join(A);
    send(A, 'early');
    join(B);
    join(C);
    send(C, 'last words');
    world.kill(C);
    world.move();
    send(B, 'late');
    const common = [
      '2 View 102 101,102',
      '3 View 103 101,102,103',
      '3 Message 103 last words',
      '4 View 103 101,102',
      '4 Message 102 late',
    ];
    expect(drain(A)).toEqual(['1 View 101 101', '1 Message 101 early', ...common]);
    expect(drain(B)).toEqual(common);
  });

  test('a joiner gets the state before all else, though the first member to be asked dies', () => {
    for (const who of [A, B]) join(who);
    const view = join(C, DS_WITH_STATE);
    expect(drain(A)).toContain('3 StateWanted 103');
    world.kill(A);
    expect(drain(C)).toEqual([]);
    expect(drain(B)).toContain('3 StateWanted 103');
    for (const state of ['first', 'second']) world.ask(B, calls.DS_GROUP_STATE, 'g', [0, view], state);
    world.move();
    expect(drain(C)).toEqual(['3 State 102 first', '3 View 103 101,102,103', '4 View 101 102,103']);
  });

  test('a joiner that outlives all older members goes on without a state, and is asked for the next', () => {
    for (const who of [A, B, C]) join(who, DS_WITH_STATE);
    expect(receive(B)).toBe(SUSPENDED);
    world.kill(A);
    expect(world.status(B)).toBe(8);
    expect(drain(B)).toContain('3 StateWanted 103');
  });

  test('a sender waits for a slower member, and never for itself', () => {
    for (const who of [A, B]) join(who);
    let sent = 0;
    for (; send(A, LARGE) === OK; sent++) drain(A);
    expect([sent, world.status(A), send(B, '')]).toEqual([
      Math.ceil(GROUP_WINDOW_BYTES / LARGE.length),
      SUSPENDED,
      EAGAIN,
    ]);
    world.move();
    expect(drain(B)).toHaveLength(1 + sent + 1);
    expect(world.status(A)).toBe(OK);
  });

  test('misuse is refused, and an event that does not fit stays', () => {
    join(A);
    expect([join(A), send(B, ''), receive(A, 0, 3), receive(A, 0, 4)]).toEqual([
      EEXIST,
      ENOTCONN,
      EMSGSIZE,
      4,
    ]);
    expect([receive(A), interrupt(A)]).toEqual([SUSPENDED, EINTR]);
  });

  test('members, groups and bytes are bounded, and the room of the dead is free', () => {
    for (let i = 0; i < MAX_MEMBERS_PER_GROUP; i++) join(1_000 + i);
    for (let i = 0; i < MAX_GROUPS_PER_PROCESS; i++) join(A, 0, `${i}`);
    expect([join(B), join(A, 0, 'one more')]).toEqual([ENOSPC, ENOSPC]);
    let sent = 0;
    while (send(A, LARGE, `${sent % MAX_GROUPS_PER_PROCESS}`) === OK) sent++;
    expect(sent * LARGE.length).toBeLessThan(MAX_GROUP_EVENT_BYTES);
    expect(send(1_000, '')).toBe(ENOSPC);
    world.kill(A);
    expect(send(1_000, '')).toBe(OK);
  });
});

// In the file A leads 'l' with token 5,000,000 and has sent 'hi' to group 'g'; B and then C wait for 'l'.
test('holders, queues, tokens and events survive in the handover of release 0.1.0', () => {
  const text = readFileSync(new URL('handover.golden.json', import.meta.url), 'utf8');
  world = new World(DsHandover.parse(JSON.parse(text)));
  const token = (who: number) => world.replies.get(who)!.message.doubles[calls.DS_TOKEN];
  for (const who of [C, B]) world.ask(who, calls.DS_LOCK, 'l', [DS_EXCLUSIVE]);
  world.ask(D, calls.DS_LEADER, 'l');
  expect([textFor(D), token(D)]).toEqual(['ana', 5_000_000]);
  world.ask(A, calls.DS_UNLOCK, 'l');
  expect([...statuses(A, B, C), token(B)]).toEqual([OK, OK, SUSPENDED, 5_000_001]);
  const receive = () => world.ask(A, calls.DS_GROUP_RECEIVE, 'g', [DS_NOHANG, 4]);
  expect([receive(), receive(), textFor(A), receive()]).toEqual([4, 2, 'hi', EAGAIN]);
});

test('the handover of locks has the bytes with which release 0.5.0 continues', () => {
  const text = readFileSync(new URL('handover.golden.json', import.meta.url), 'utf8');
  const { locks } = new World(DsHandover.parse(JSON.parse(text))).ds.control.handover();
  expect(locks!.clients).toEqual(JSON.parse(text).locks.clients);
  expect(locks!.machine).toBe(
    'AQAAAAAAAAAAQEtMAAAAAAADAAAAZQAAAAAAAACA7jYAgO42AAAAAAAAAAAAAAAAAAAAAAABAAAAAQAAAAAAAAABAAAAAAAAAAAAAAAAAQAAAAEAbGYAAAAAAAAAgO42AIDuNgAAAAAAAAAAAAAAAAAAAAAAAQAAAAEAAAAAAAAAAQAAAAAAAAAAAAAAAAEAAAABAGxnAAAAAAAAAIDuNgCA7jYAAAAAAAAAAAAAAAAAAAAAAAEAAAABAAAAAAAAAAEAAAAAAAAAAAAAAAABAAAAAQBsAQAAAAEAbAAAAAABAAAAQEtMAAAAAABlAAAAAAAAAAAAAAAAAAAAAQEAAAADAAAAYW5hAgAAAGYAAAAAAAAAAQAAAAAAAAABAQAAAAAAAABnAAAAAAAAAAEAAAAAAAAAAQEAAAAAAAAAAAAAAAAAAAAAAAAA',
  );
});

test('any calls, signals and deaths get the same replies when DS moves after each, and leave nothing behind', async () => {
  const DEATH = -1;
  const types = Object.values(calls).filter(
    (type) => typeof type === 'number' && type >= calls.DS_LOCK,
  ) as number[];
  const name = fc.constantFrom('a', 'b');
  const word = fc.constantFrom(0, 0, 1, 2, 2, 4, -1);
  const step = fc.tuple(
    fc.nat(4),
    fc.constantFrom(...types, INTERRUPT_MESSAGE, DEATH),
    name,
    fc.tuple(word, word, word),
    name,
  );
  const property = fc.property(fc.array(step, { minLength: 150, maxLength: 150 }), (steps) => {
    const [still, moving] = [false, true].map((moves) => {
      const own = new World();
      const processes = [100, 101, 102, 103, 104];
      const history = steps.map(([slot, type, object, words, value]) => {
        const who = processes[slot]!;
        if (type === DEATH) {
          own.kill(who);
          processes[slot]! += processes.length;
        } else if (type === INTERRUPT_MESSAGE || own.replies.get(who) !== null)
          own.ask(who, type, object, words, value);
        if (moves) own.move();
        return [...own.replies].map(([to, reply]) => `${to} ${reply?.message.words} ${reply?.data}`).join();
      });
      for (const who of processes) own.kill(who);
      const { locks, groups } = own.ds.control.handover();
      const { length } = new World().ds.control.handover().locks!.machine;
      expect([locks!.clients, locks!.machine.length, groups]).toEqual([[], length, []]);
      return history;
    });
    expect(moving).toEqual(still);
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});
