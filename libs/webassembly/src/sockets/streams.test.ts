import { EAGAIN, ECONNRESET, type Endpoint, EPIPE, Message, OK } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { MAX_ROOM_BYTES, NOWHERE, type StreamEnd } from './stream-end.js';
import { type EndName, Streams } from './streams.js';

const CONTAINERS = 4;
const PROCESS = 100 as Endpoint;
const CONNECTION = 7;

let streams: Streams[];
/** What is on its way, by link; each is in order. */
let links: Map<string, { to: number; message: Message; data: Uint8Array }[]>;
let later: (() => void)[];
let woken: number[];
let down: Set<number>;
/** Where the primary believes an end to be. */
let places: number[];

beforeEach(() => {
  links = new Map();
  later = [];
  woken = [];
  down = new Set();
  places = [0, 1];
  streams = Array.from(
    { length: CONTAINERS },
    (_, index) =>
      new Streams({
        index,
        post: (to, message, data = new Uint8Array(0)) => {
          if (down.has(to)) return;
          const kept = new Message();
          kept.copyFrom(message);
          const link = `${index}>${to}`;
          links.set(link, [...(links.get(link) ?? []), { to, message: kept, data: data.slice() }]);
        },
        isUp: (place) => !down.has(place),
        isBehind: (place) => down.has(place),
        arrived: (end) => {
          places[end.side] = index;
        },
        wake: () => void woken.push(index),
        soon: (work) => void later.push(work),
      }),
  );
});

/** Takes one step: what is due here, or the next message of one of the links. @returns false when all is still */
function step(choose: (count: number) => number): boolean {
  const work = later.shift();
  if (work !== undefined) {
    work();
    return true;
  }
  const busy = [...links.values()].filter((link) => link.length > 0);
  if (busy.length === 0) return false;
  const { to, message, data } = busy[choose(busy.length)]!.shift()!;
  if (!down.has(to)) streams[to]!.receive(message, data);
  return true;
}

const settle = () => {
  while (step(() => 0));
};

function randomFrom(seed: number): (count: number) => number {
  let state = seed;
  return (count) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fff_ffff;
    return Math.floor((state / 0x8000_0000) * count);
  };
}

function connect(client = 0, server = 1): [StreamEnd, StreamEnd] {
  const connecting = streams[client]!.open(CONNECTION, 0, NOWHERE)!;
  const accepting = streams[server]!.open(CONNECTION, 1, client)!;
  settle();
  return [connecting, accepting];
}

const read = (end: StreamEnd): string => {
  const bytes = end.peek(65_536);
  if (typeof bytes === 'number') return String(bytes);
  const text = Buffer.from(bytes).toString();
  end.consume(bytes.length);
  return text;
};

describe('connections', () => {
  it('carries bytes both ways, and notifies each side that the other has finished', () => {
    const [connecting, accepting] = connect();
    expect(connecting.write(Buffer.from('question'))).toBe(8);
    streams[0]!.say(connecting);
    settle();
    expect(read(accepting)).toBe('question');
    expect(accepting.peek(1)).toBe(EAGAIN);
    connecting.shutDown(false, true);
    streams[0]!.say(connecting);
    accepting.write(Buffer.from('answer'));
    streams[1]!.say(accepting);
    settle();
    expect(accepting.peek(1)).toBe(0);
    expect(read(connecting)).toBe('answer');
    expect(connecting.write(Buffer.from('more'))).toBe(EPIPE);
  });

  it('keeps what is written before anybody has accepted', () => {
    const connecting = streams[0]!.open(CONNECTION, 0, NOWHERE)!;
    connecting.write(Buffer.from('early'));
    streams[0]!.say(connecting);
    streams[0]!.close(CONNECTION, 0);
    settle();
    const accepting = streams[2]!.open(CONNECTION, 1, 0)!;
    settle();
    expect(read(accepting)).toBe('early');
    expect(accepting.peek(1)).toBe(0);
    expect(accepting.write(Buffer.from('late'))).toBe(EPIPE);
    streams[2]!.close(CONNECTION, 1);
    settle();
    expect(streams.map(({ size }) => size)).toEqual([0, 0, 0, 0]);
  });

  it('takes the greeting of the accepting side before the primary has announced the connection', () => {
    const accepting = streams[1]!.open(CONNECTION, 1, 0)!;
    accepting.write(Buffer.from('welcome'));
    streams[1]!.say(accepting);
    streams[1]!.close(CONNECTION, 1);
    settle();
    const connecting = streams[0]!.open(CONNECTION, 0, NOWHERE)!;
    settle();
    expect(read(connecting)).toBe('welcome');
    expect(connecting.peek(1)).toBe(0);
    streams[0]!.close(CONNECTION, 0);
    settle();
    expect(streams.map(({ size }) => size)).toEqual([0, 0, 0, 0]);
  });

  it('begins when there is a link between the two', () => {
    down.add(0).add(1);
    const connecting = streams[0]!.open(CONNECTION, 0, NOWHERE)!;
    const accepting = streams[1]!.open(CONNECTION, 1, 0)!;
    connecting.write(Buffer.from('question'));
    streams[0]!.say(connecting);
    settle();
    expect(read(accepting)).toBe(String(EAGAIN));
    down.clear();
    streams[0]!.reached(1);
    streams[1]!.reached(0);
    settle();
    expect(read(accepting)).toBe('question');
  });

  it('holds a writer up whose reader does not read, and wakes it', () => {
    const [connecting, accepting] = connect();
    const block = new Uint8Array(65_536);
    let written = 0;
    for (let count = 0; count !== EAGAIN;) {
      count = connecting.write(block);
      if (count > 0) written += count;
      streams[0]!.say(connecting);
      settle();
    }
    expect(written).toBeLessThan(2 * MAX_ROOM_BYTES);
    streams[0]!.await(connecting, PROCESS);
    woken = [];
    let got = 0;
    for (let bytes = accepting.peek(65_536); typeof bytes !== 'number'; bytes = accepting.peek(65_536)) {
      got += bytes.length;
      accepting.consume(bytes.length);
      streams[1]!.say(accepting);
      settle();
    }
    expect(got).toBe(written);
    expect(woken).toEqual([0]);
    expect(connecting.writable).toBeGreaterThan(0);
  });

  it('ends them with the container of the other end', () => {
    const [connecting, accepting] = connect();
    accepting.write(Buffer.from('last words'));
    streams[1]!.say(accepting);
    settle();
    streams[0]!.await(connecting, PROCESS);
    down.add(1);
    streams[0]!.lost(1);
    expect(woken).toContain(0);
    expect(read(connecting)).toBe('last words');
    expect(connecting.peek(1)).toBe(ECONNRESET);
    expect(connecting.write(Buffer.from('x'))).toBe(ECONNRESET);
    streams[0]!.close(CONNECTION, 0);
    settle();
    expect(streams[0]!.size).toBe(0);
  });

  it('fetches an end that is elsewhere, and wakes who waits where it was', () => {
    const [, accepting] = connect();
    streams[1]!.await(accepting, PROCESS);
    const name: EndName = { connection: CONNECTION, side: 1, place: 1 };
    expect(streams[3]!.use(name, PROCESS)).toBeNull();
    settle();
    expect(woken).toContain(3);
    // Each of two that wait for nothing but the same bytes, in two containers, would else fetch it from the other for ever.
    expect(woken).not.toContain(1);
    const here = streams[3]!.use(name, PROCESS)!;
    expect(here.peek(1)).toBe(EAGAIN);
    streams[3]!.say(here);
    woken = [];
    const connecting = [...streams[0]!.all()][0]!;
    connecting.write(Buffer.from('x'));
    streams[0]!.say(connecting);
    settle();
    // The one that waits in container 1 is to ask for it again.
    expect(woken).toContain(1);
    expect(read(here)).toBe('x');
  });

  it.each([1, 2, 3, 4, 5, 6])(
    'loses and doubles no byte while both ends move about, whatever comes first (seed %i)',
    (seed) => {
      const random = randomFrom(seed);
      connect();
      const total = 100_000;
      const sent = [0, 0];
      const got = [0, 0];
      const byteAt = (side: number, at: number) => (at * 31 + side * 7 + (at >> 8)) & 0xff;
      const endOf = (side: number): [Streams, StreamEnd] | undefined => {
        for (const each of streams)
          for (const end of each.all())
            if (end.side === side && end.connection === CONNECTION) return [each, end];
        return undefined;
      };
      for (let steps = 0; got[0]! < total || got[1]! < total; steps++) {
        expect(steps).toBeLessThan(1_000_000);
        const side = random(2);
        const found = endOf(side);
        const what = random(40);
        if (found !== undefined && what === 0) found[0].give(found[1], random(CONTAINERS));
        else if (found !== undefined && what < 6) {
          const [at, end] = found;
          const length = Math.min(1 + random(9_000), total - sent[side]!);
          const bytes = Uint8Array.from({ length }, (_, i) => byteAt(side, sent[side]! + i));
          const count = end.write(bytes);
          if (count > 0) sent[side]! += count;
          at.say(end);
        } else if (found !== undefined && what < 12) {
          const [at, end] = found;
          const bytes = end.peek(1 + random(20_000));
          if (typeof bytes === 'number') expect(bytes).toBe(EAGAIN);
          else {
            const from = 1 - side;
            const isRight = bytes.every((byte, i) => byte === byteAt(from, got[from]! + i));
            expect(isRight).toBe(true);
            got[from]! += bytes.length;
            end.consume(bytes.length);
            at.say(end);
          }
        } else step(random);
      }
      for (const side of [0, 1]) {
        settle();
        const [at, end] = endOf(side)!;
        expect(end.failure).toBe(OK);
        at.close(CONNECTION, side);
      }
      settle();
      expect(streams.map(({ size }) => size)).toEqual([0, 0, 0, 0]);
    },
  );
});
