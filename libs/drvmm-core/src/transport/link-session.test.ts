import { describe, expect, it } from '@jest/globals';
import { FAULT_KINDS } from '../simulation/faults.js';
import { LinkWorld, LOST_AFTER_MS, linkEpisode } from '../simulation/link-world.js';
import { SeededRandom } from '../simulation/seeded-random.js';
import { LinkSession } from './link-session.js';

describe('a session over connections that break', () => {
  it('delivers each frame once and in order by lane, or says lost; and comes up again', () => {
    let ups = 0;
    for (let seed = 1; seed <= 60; seed++) ups += linkEpisode(seed, FAULT_KINDS).sessions!;
    expect(ups).toBeGreaterThan(100);
  });

  it('never assembles a frame in the pool that a small one shared with other buffers', () => {
    const world = new LinkWorld(1);
    const [a, b] = world.ends;
    while (!a.isUp || !b.isUp) world.step();
    const neighbour = Buffer.from('of somebody else');
    b.session.giveBack(neighbour.subarray(0, 0));
    const hosts = new Set<ArrayBufferLike>();
    b.took = (_lane, { buffer, length }) => {
      if (length === neighbour.buffer.byteLength) hosts.add(buffer);
      return true;
    };
    a.session.sendControl(new Uint8Array(neighbour.buffer.byteLength));
    while (hosts.size === 0) world.step();
    expect(hosts.has(neighbour.buffer)).toBe(false);
  });

  it('copies a lent Buffer that has to wait for the window', () => {
    const world = new LinkWorld(1);
    const [a, b] = world.ends;
    while (!a.isUp || !b.isUp) world.step();
    const lent = Buffer.alloc(3 * 1024 * 1024, 7);
    let isIntact: boolean | undefined;
    b.took = (_lane, frame) => {
      if (frame.length > lent.length) isIntact = !frame.includes(0);
      return true;
    };
    a.session.sendControl(Uint8Array.of(1), lent);
    lent.fill(0);
    while (isIntact === undefined) world.step();
    expect(isIntact).toBe(true);
  });

  it('is not held against a peer that nobody listened to', () => {
    const world = new LinkWorld(1);
    for (let i = 0; i < 200; i++) world.step();
    const [a] = world.ends;
    expect(a.isUp).toBe(true);
    world.now += 60_000;
    a.session.tick(world.now, 60_000);
    expect(a.losses).toBe(0);
    world.now += LOST_AFTER_MS + 41 * 200;
    a.session.tick(world.now);
    expect(a.losses).toBe(1);
  });

  it('takes any bytes for garbage and no harm', () => {
    const random = new SeededRandom(7).next;
    let counted = 0;
    for (let i = 0; i < 500; i++) {
      const world = new LinkWorld(i);
      const [a] = world.ends;
      a.wire = [];
      a.session.connected(0);
      const bytes = Buffer.alloc(1 + Math.floor(random() * 100));
      for (let at = 0; at < bytes.length; at++) bytes[at] = Math.floor(random() * 256);
      if (random() < 0.8) bytes[0] = 0xd5;
      if (random() < 0.8 && bytes.length > 1) bytes[1] = 0x10 + Math.floor(random() * 9);
      if (random() < 0.8 && bytes.length >= 8) bytes.fill(0, 4, 8);
      a.session.receive(bytes, 1);
      expect(a.isUp).toBe(false);
      counted += world.garbage;
    }
    expect(counted).toBeGreaterThan(200);
  });
});

describe('two releases on one link', () => {
  /** What a pair says when it is joined, by what each speaks. */
  function join(...speaks: [first?: [number, number], second?: [number, number]]): string[][] {
    const said: string[][] = [[], []];
    const wires: Buffer[][] = [[], []];
    const sessions = [0, 1].map((index): LinkSession => {
      const session: LinkSession = new LinkSession({
        index,
        peerIndex: 1 - index,
        incarnation: 'run',
        lostAfterMs: LOST_AFTER_MS,
        speaks: speaks[index],
        newSessionId: () => `session of ${index}`,
        port: {
          write: (bytes) => wires[index]!.push(bytes) > 0,
          disconnect: (reason) => said[index]!.push(reason),
          garbage: () => void said[index]!.push('garbage'),
          wantsFlush: () => session.flush(),
          room: () => Number.POSITIVE_INFINITY,
          up: (_incarnation, version) => said[index]!.push(`version ${version}`),
          lost: (reason) => said[index]!.push(`lost: ${reason}`),
          renew: () => said[index]!.push('renew'),
          ipc: () => true,
          control() {},
          drained() {},
        },
      });
      return session;
    });
    for (const session of sessions) session.connected(0);
    for (let round = 0; round < 4; round++) {
      for (const index of [0, 1]) {
        for (const bytes of wires[index]!.splice(0)) sessions[1 - index]!.receive(Buffer.from(bytes), round);
      }
    }
    if (sessions[0]!.askRenewal()) said[0]!.push('asked');
    for (const bytes of wires[0]!.splice(0)) sessions[1]!.receive(Buffer.from(bytes), 5);
    return said;
  }

  it('speak the greatest version that both know', () => {
    expect(join()).toEqual([
      ['version 3', 'asked'],
      ['version 3', 'renew'],
    ]);
    expect(join([1, 5], [2, 3])).toEqual([
      ['version 3', 'asked'],
      ['version 3', 'renew'],
    ]);
  });

  it('part with a reason where they have no version in common', () => {
    const [first, second] = join([1, 2], [3, 4]);
    expect(first!.join()).toContain('it speaks versions 3 to 4 of the protocol, the other 1 to 2');
    expect(second!.join()).toContain('1 to 2');
    expect([...first!, ...second!].some((line) => line.startsWith('version'))).toBe(false);
  });
});

describe('a peer that says nothing', () => {
  /** When the connection is dropped and when the session is lost, if the peer is seen alive for so long. */
  function detector(aliveForMs: number) {
    const wires: Buffer[][] = [[], []];
    const at: { droppedMs?: number; lostMs?: number } = {};
    let nowMs = 0;
    const sessions = [0, 1].map(
      (index) =>
        new LinkSession({
          index,
          peerIndex: 1 - index,
          incarnation: 'run',
          lostAfterMs: 6_000,
          slowLostAfterMs: 60_000,
          newSessionId: () => `session of ${index}`,
          port: {
            write: (bytes) => wires[index]!.push(bytes) > 0,
            disconnect() {
              at.droppedMs ??= nowMs;
            },
            lost() {
              at.lostMs = nowMs;
            },
            room: () => Number.POSITIVE_INFINITY,
            ipc: () => true,
            ...{ garbage() {}, wantsFlush() {}, up() {}, renew() {}, control() {}, drained() {} },
          },
        }),
    );
    for (const session of sessions) session.connected(0);
    for (const index of [0, 1, 0])
      for (const bytes of wires[index]!.splice(0)) sessions[1 - index]!.receive(bytes, 0);
    for (const session = sessions[0]!; nowMs < 100_000; nowMs += 500) {
      session.tick(nowMs);
      if (session.isOverdue && nowMs <= aliveForMs) session.seenAlive(nowMs);
    }
    return at;
  }

  it('is lost at the short limit if it is dead, and at the long one if it is alive', () => {
    expect(detector(0)).toEqual({ droppedMs: 3_500, lostMs: 6_500 });
    expect(detector(100_000)).toEqual({ droppedMs: 24_500, lostMs: 60_500 });
  });

  it('is lost soon after it dies while it is waited for', () => {
    expect(detector(10_000)).toEqual({ droppedMs: 13_500, lostMs: 16_500 });
  });
});
