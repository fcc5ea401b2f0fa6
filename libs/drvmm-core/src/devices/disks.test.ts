import { describe, expect, it, test } from '@jest/globals';
import { EBUSY, EINVAL, EIO, ENODEV, OK, SUSPENDED } from '../ipc/errors.js';
import { DISK, DiskWorld, diskEpisode, INDEX, reading, SIZE, writing } from '../simulation/disk-world.js';
import { FAULT_KINDS } from '../simulation/faults.js';
import { DEV_FLUSH, DEVICE_DURABLE } from './device-protocol.js';
import { COPIED_AT_ONCE, DiskCopy } from './disk-copy.js';
import type { DiskRequest } from './disk-transfers.js';

class World extends DiskWorld {
  /** Makes the call until it ends. */
  async settle(caller: number, wanted: DiskRequest, data?: Uint8Array): Promise<Uint8Array | number> {
    for (let steps = 0; steps < 1_000; steps++) {
      const outcome = this.registry.transfer(DISK, caller, wanted, data);
      if (outcome !== SUSPENDED) return outcome;
      await this.step(steps);
    }
    throw new Error('the call does not end');
  }
}

const FLUSH = { kind: DEV_FLUSH, offset: 0, length: 0, flags: 0 };

test('a write and the copying of the same place never go on at the same time, nor anything new before the exchange', () => {
  const copy = new DiskCopy(SIZE);
  expect(copy.begin(100, writing(0, 4))).toBe(true);
  expect(copy.next()).toBe(false);
  expect(copy.begin(101, writing(8, 4))).toBe(false);
  expect(copy.begin(101, writing(COPIED_AT_ONCE, 4))).toBe(true);
  copy.ended(100);
  expect(copy.next()).toBe(true);
  copy.copied();
  expect(copy.begin(100, writing(0, 4))).toBe(true);
  expect([copy.halfDone(100), copy.halfDone(101)]).toEqual([true, false]);
  copy.stage = 'settling';
  expect(copy.begin(102, writing(0, 4))).toBe(false);
  // Whose write may be on one of the two alone.
  copy.gone(100);
  expect([copy.rewind(), copy.at]).toEqual([true, 0]);
});

describe('a disk', () => {
  it('is read and written at any place, and flushed', async () => {
    const world = new World();
    expect(await world.settle(100, writing(10, 3), Buffer.from('abc'))).toBe(3);
    expect(await world.settle(101, reading(9, 5))).toEqual(new Uint8Array([0, 97, 98, 99, 0]));
    expect(await world.settle(100, FLUSH)).toBe(OK);
    expect(await world.settle(100, writing(0, 1, DEVICE_DURABLE), Buffer.from('x'))).toBe(1);
    expect(world.disk.flushes).toBe(2);
  });

  it('reports failures of its host, of its link and of its removal', async () => {
    const world = new World();
    world.disk.failure = EIO;
    expect(await world.settle(100, FLUSH)).toBe(EIO);
    world.disk.failure = OK;
    expect(world.registry.transfer(DISK, 100, reading(0, 4))).toBe(SUSPENDED);
    world.cutLink();
    expect(world.registry.transfer(DISK, 100, reading(0, 4))).toBe(EIO);
    world.isLinked = true;
    world.announce();
    expect(await world.settle(100, reading(0, 4))).toEqual(new Uint8Array(4));
    world.registry.announce(INDEX, { life: 'one', devices: [] });
    expect(world.registry.transfer(DISK, 100, reading(0, 4))).toBe(ENODEV);
  });

  it('is not moved onto one that is smaller, in use, or no disk', async () => {
    const world = new World();
    expect(world.registry.moveDevice(DISK, DISK)).toBe(EINVAL);
    expect(world.registry.moveDevice(DISK, 99)).toBe(ENODEV);
    world.registry.opened(DISK + 1, false);
    expect(world.registry.moveDevice(DISK, DISK + 1)).toBe(EBUSY);
  });

  it('takes no reply from a move that was given up for one of the next', async () => {
    await expect(diskEpisode(132, FAULT_KINDS)).resolves.toBeDefined();
  });

  it('has every acknowledged write, over moves of the primary and to another disk, whatever overtakes what', async () => {
    for (let seed = 1; seed <= 25; seed++)
      expect((await diskEpisode(seed, FAULT_KINDS)).writes).toBeGreaterThan(0);
  });
});
