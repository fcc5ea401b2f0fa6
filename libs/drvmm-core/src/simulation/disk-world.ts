import type { BlockDevice } from '../devices/block-device.js';
import { DEV_READ, DEV_WRITE } from '../devices/device-protocol.js';
import type { DeviceRegistry, DevicesHandover } from '../devices/device-registry.js';
import { DiskBackEnd } from '../devices/disk-back-end.js';
import { COPIED_AT_ONCE } from '../devices/disk-copy.js';
import type { DiskRequest } from '../devices/disk-transfers.js';
import { EIO, OK, SUSPENDED } from '../ipc/errors.js';
import { type AsyncEpisode, EPISODE_CORES } from './episode.js';
import { SeededRandom } from './seeded-random.js';

const FAULTY_STEPS = 200;
const STEPS_AFTER_MOVE = 120;
const MAX_STEPS = 3_000;
export const INDEX = 2;
export const DISK = 16;
/** Some pieces of those in which a disk is copied. */
export const SIZE = 4 * COPIED_AT_ONCE;

/** Bytes in memory; each call ends when `step` is called. */
class MemoryDisk implements BlockDevice {
  readonly sizeBytes = SIZE;
  readonly bytes = new Uint8Array(SIZE);
  readonly ends: (() => void)[] = [];
  flushes = 0;
  failure = OK;

  #later(work: () => void): Promise<number> {
    return new Promise((resolve) => {
      this.ends.push(() => {
        if (this.failure === OK) work();
        resolve(this.failure);
      });
    });
  }

  read(offset: number, into: Uint8Array): Promise<number> {
    return this.#later(() => into.set(this.bytes.subarray(offset, offset + into.length)));
  }

  write(offset: number, bytes: Uint8Array): Promise<number> {
    return this.#later(() => this.bytes.set(bytes, offset));
  }

  flush(): Promise<number> {
    return this.#later(() => {
      this.flushes++;
    });
  }

  async close(): Promise<void> {}
}

export class DiskWorld {
  readonly disk = new MemoryDisk();
  readonly other = new MemoryDisk();
  isLinked = true;
  /** Devices whose waiting calls are to be made again. */
  readonly changed = new Set<number>();
  toBack: (() => void)[] = [];
  toFront: (() => void)[] = [];
  readonly backEnd = new DiskBackEnd({
    open: async (path) => (path === '/images/one' ? this.disk : this.other),
    failed: (error) => {
      throw error;
    },
    renew: (device) => {
      throw new Error(`disk ${device} is to begin anew`);
    },
    reply: (reply, data) => {
      if (this.isLinked) this.toFront.push(() => this.registry.reply(INDEX, reply, data));
    },
  });
  registry: DeviceRegistry;

  constructor(private readonly cores = EPISODE_CORES) {
    this.registry = this.#newRegistry();
    this.backEnd.plug(1, '/images/one', SIZE);
    this.backEnd.plug(2, '/images/other', SIZE);
    this.announce();
    this.registry.opened(DISK, false);
  }

  #newRegistry(handover?: DevicesHandover): DeviceRegistry {
    return new this.cores.DeviceRegistry(
      {
        send: (_index, request, data) => {
          const copy = data.slice();
          if (this.isLinked) this.toBack.push(() => this.backEnd.request(request, copy));
        },
        plugged: () => {},
        unplugged: () => {},
        changed: (number) => void this.changed.add(number),
      },
      handover,
    );
  }

  announce(): void {
    this.registry.announce(INDEX, {
      life: 'one',
      devices: [
        { id: 1, name: 'node2/disk', diskBytes: SIZE },
        { id: 2, name: 'node2/other', diskBytes: SIZE },
      ],
    });
  }

  movePrimary(): void {
    this.toBack = [];
    this.toFront = [];
    this.registry = this.#newRegistry(JSON.parse(JSON.stringify(this.registry.handover())));
    this.registry.reopened(DISK);
    // Calls that wait are made again at the next primary.
    this.changed.add(DISK);
    this.announce();
  }

  cutLink(): void {
    this.isLinked = false;
    this.toBack = [];
    this.toFront = [];
    this.registry.nodeLost(INDEX);
  }

  /** Of what could happen next, the one chosen. */
  async step(choice: number): Promise<void> {
    const queues = [this.toBack, this.toFront].filter((queue) => queue.length > 0);
    const ends = [...this.disk.ends, ...this.other.ends];
    const at = choice % Math.max(1, queues.length + ends.length);
    if (at < queues.length) queues[at]!.shift()!();
    else {
      const end = ends[at - queues.length];
      for (const { ends: of } of [this.disk, this.other])
        if (end && of.includes(end)) of.splice(of.indexOf(end), 1);
      end?.();
    }
    await new Promise(setImmediate);
  }
}

export const reading = (offset: number, length: number): DiskRequest => ({
  kind: DEV_READ,
  offset,
  length,
  flags: 0,
});
export const writing = (offset: number, length: number, flags = 0): DiskRequest => ({
  kind: DEV_WRITE,
  offset,
  length,
  flags,
});

/** A disk has every acknowledged write, over moves of the primary and to another disk, whatever overtakes what. */
export const diskEpisode: AsyncEpisode = async (seed, faults, cores) => {
  const random = new SeededRandom(seed);
  const world = new DiskWorld(cores);
  let isMoved = false;
  // Each has a place of its own, writes it and reads it back in turns.
  const users = [100, 101, 102].map((caller, i) => ({
    caller,
    at: i * COPIED_AT_ONCE + 8,
    value: 0,
    isReading: false,
    isBusy: false,
  }));
  // Whatever happens first, the move comes to its end when the primary stays where it is.
  for (let i = 0, left = STEPS_AFTER_MOVE; i < FAULTY_STEPS || left > 0; i++) {
    if (isMoved) left--;
    if (i === MAX_STEPS) throw new Error('the move of the disk never ends');
    const isFaulty = i < FAULTY_STEPS;
    if (!world.isLinked) {
      world.isLinked = true;
      world.announce();
    } else if (isFaulty && faults.includes('change') && random.isLucky(0.02)) world.movePrimary();
    else if (isFaulty && faults.includes('partition') && random.isLucky(0.01)) world.cutLink();
    else await world.step(random.below(8));
    if (!isMoved) {
      const progress = world.registry.moveDevice(DISK, DISK + 1);
      isMoved = typeof progress !== 'number' && progress.isDone;
      if (isMoved) world.disk.bytes.fill(0xee);
    }
    const hasChanged = world.changed.delete(DISK);
    for (const user of users) {
      // Each rests most of the time, so that what was written last stays for a while.
      if (user.isBusy ? !hasChanged : (i + user.caller * 7) % 23 !== 0) continue;
      user.isBusy = true;
      const wanted = user.isReading ? reading(user.at, 4) : writing(user.at, 4);
      const data = new Uint8Array(4).fill(user.value + 1);
      const outcome = world.registry.transfer(DISK, user.caller, wanted, data);
      if (outcome === SUSPENDED) continue;
      user.isBusy = false;
      // It is tried again.
      if (outcome === EIO && !world.isLinked) continue;
      const expected = user.isReading ? new Uint8Array(4).fill(user.value) : 4;
      if (String(outcome) !== String(expected))
        throw new Error(`a transfer gives ${outcome}, not ${expected}`);
      if (!user.isReading) user.value++;
      user.isReading = !user.isReading;
    }
  }
  return { writes: users.reduce((sum, { value }) => sum + value, 0) };
};
