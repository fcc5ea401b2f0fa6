import { describe, expect, it } from '@jest/globals';
import { EAGAIN, EBUSY, EIO, ENODEV, ENXIO, OK, SUSPENDED } from '../ipc/errors.js';
import { DeviceWorld, deviceEpisode } from '../simulation/device-world.js';
import { FAULT_KINDS } from '../simulation/faults.js';
import { DEV_OPEN } from './device-protocol.js';

class World extends DeviceWorld {
  restartBackEnd(): void {
    this.backEnd = this.newBackEnd();
    this.life = `${this.life}+`;
    this.backEnd.plug(++this.device, '/dev/line');
  }

  /** Makes the call, and again whenever something has happened, until it ends. */
  settle<T>(call: () => T): T {
    for (let steps = 0; steps < 10_000; steps++) {
      const result = call();
      if (result !== SUSPENDED) return result;
      this.step(steps);
    }
    throw new Error('the call does not end');
  }

  run(): void {
    for (let steps = 0; steps < 200; steps++) if (!this.step(steps)) return;
  }
}

const text = (bytes: Uint8Array | number): string =>
  typeof bytes === 'number' ? String(bytes) : Buffer.from(bytes).toString();
const bytesOf = (of: string): number[] => [...Buffer.from(of)];

describe('an attached device', () => {
  it('is opened with its first user, read and written, and closed with its last', () => {
    const world = new World();
    expect(world.plugged).toEqual(new Map([[16, 'node2/line']]));
    expect(world.open()).toBe(OK);
    expect(world.open()).toBe(OK);
    world.line.says.push(...bytesOf('hello'));
    expect(text(world.settle(() => world.registry.read(16, 3)))).toBe('hel');
    expect(text(world.settle(() => world.registry.read(16, 100)))).toBe('lo');
    expect(world.settle(() => world.registry.write(16, 100, Buffer.from('abc')))).toBe(3);
    expect(world.line.heard).toEqual(bytesOf('abc'));
    world.registry.closed(16);
    world.run();
    expect(world.line.opens).toBe(1);
    world.registry.closed(16);
    world.run();
    expect(world.line.opens).toBe(0);
  });

  it('reports why the host cannot open it, and can be tried again', () => {
    const world = new World();
    world.line.failure = ENXIO;
    expect(world.open()).toBe(ENXIO);
    world.line.failure = OK;
    expect(world.open()).toBe(OK);
  });

  it('is one user’s alone where that was asked for', () => {
    const world = new World();
    expect(world.open(true)).toBe(OK);
    expect(world.open()).toBe(EBUSY);
    world.registry.closed(16);
    expect(world.open()).toBe(OK);
    expect(world.open(true)).toBe(EBUSY);
  });

  it('says whether there is something to read', () => {
    const world = new World();
    world.open();
    expect(world.registry.readable(16)).toBe(SUSPENDED);
    world.run();
    expect(world.registry.readable(16)).toBe(SUSPENDED);
    world.line.says.push(1, 2, 3);
    expect(world.settle(() => world.registry.readable(16))).toBe(3);
  });

  it('has what it said there was also when the primary moves in between', () => {
    const world = new World();
    world.open();
    world.line.says.push(...bytesOf('abc'));
    expect(world.settle(() => world.registry.readable(16))).toBe(3);
    world.movePrimary(1);
    expect(text(world.registry.read(16, 2))).toBe('ab');
    world.movePrimary(1);
    world.announce();
    world.line.says.push(...bytesOf('de'));
    expect(text(world.registry.read(16, 9))).toBe('c');
    expect(text(world.settle(() => world.registry.read(16, 9)))).toBe('de');
  });

  it('that takes no more keeps its writer waiting, and reports that to a non-blocking one', () => {
    const world = new World();
    world.open();
    world.line.room = 2;
    const data = Buffer.from('abcd');
    expect(world.settle(() => world.registry.write(16, 100, data))).toBe(2);
    expect(world.settle(() => world.registry.write(16, 100, data, true))).toBe(EAGAIN);
    expect(world.registry.write(16, 100, data)).toBe(SUSPENDED);
    // What it says meanwhile is read all the same.
    world.line.says.push(...bytesOf('x'));
    expect(text(world.settle(() => world.registry.read(16, 9)))).toBe('x');
    world.line.room = 100;
    expect(world.settle(() => world.registry.write(16, 100, data))).toBe(4);
    expect(Buffer.from(world.line.heard).toString()).toBe('ababcd');
  });

  it('that is unplugged ends what waits for it, and its number is never another’s', () => {
    const world = new World();
    world.open();
    expect(world.registry.read(16, 10)).toBe(SUSPENDED);
    world.run();
    world.backEnd.unplug(world.device);
    world.announce([]);
    expect(world.plugged.size).toBe(0);
    expect(world.registry.read(16, 10)).toBe(ENODEV);
    expect(world.registry.write(16, 100, Buffer.from('a'))).toBe(ENODEV);
    world.run();
    expect(world.line.opens).toBe(0);
    world.backEnd.plug(++world.device, '/dev/line');
    world.announce();
    expect([...world.plugged.keys()]).toEqual([17]);
    expect(world.registry.read(16, 10)).toBe(ENODEV);
    expect(world.open()).toBe(OK);
  });

  it('on a node that is lost gives EIO, and goes on where it was when the node is back', () => {
    const world = new World();
    world.open();
    world.line.says.push(...bytesOf('one'));
    expect(text(world.settle(() => world.registry.read(16, 2)))).toBe('on');
    expect(world.registry.write(16, 100, Buffer.from('a'))).toBe(SUSPENDED);
    world.unlink();
    expect(world.registry.write(16, 100, Buffer.from('a'))).toBe(EIO);
    expect(world.registry.read(16, 9)).toBe(EIO);
    world.run();
    world.link();
    world.line.says.push(...bytesOf('two'));
    expect(text(world.settle(() => world.registry.read(16, 9)))).toBe('etwo');
  });

  it('of a container that has restarted is another device', () => {
    const world = new World();
    world.open();
    world.unlink();
    world.restartBackEnd();
    world.link();
    expect([...world.plugged.keys()]).toEqual([17]);
    expect(world.registry.read(16, 9)).toBe(ENODEV);
    expect(world.open()).toBe(OK);
  });

  it('stays where it is when the device that it is to move to cannot be opened', () => {
    const world = new World();
    world.open();
    world.line.failure = ENXIO;
    world.moveBackEnd();
    expect(world.registry.moveDevice(16, 17)).toMatchObject({ isDone: false });
    expect(world.registry.open(17, false)).toBe(EBUSY);
    world.run();
    expect(world.registry.moveDevice(16, 17)).toBe(EIO);
    world.line.failure = OK;
    expect(world.settle(() => world.registry.write(16, 100, Buffer.from('abc')))).toBe(3);
  });

  it('refuses what no registry asks', () => {
    const world = new World();
    const ask = (kind: number, offset: number, length: number): void =>
      world.backEnd.request(
        { kind, device: world.device, request: 1, flags: 0, offset, length },
        Buffer.from('x'),
      );
    for (const kind of [0x403, 0x404, 0x405, 0x40c, -1]) {
      for (const offset of [-1, 5, Number.NaN])
        for (const length of [0, 1e9, Number.NaN]) ask(kind, offset, length);
    }
    world.backEnd.request(
      { kind: DEV_OPEN, device: 99, request: 1, flags: 0, offset: 0, length: 0 },
      Buffer.of(),
    );
    world.run();
    expect(world.open()).toBe(OK);
  });
});

describe('over moves of the primary and broken links', () => {
  it('each byte is read once and in order, and the device has every byte that a write reported as taken', () => {
    for (let seed = 1; seed <= 30; seed++) {
      expect(deviceEpisode(seed, ['change', 'disk']).homeMoves).toBeGreaterThan(0);
      expect(deviceEpisode(seed, FAULT_KINDS).bytesRead).toBeGreaterThan(0);
    }
  });
});
