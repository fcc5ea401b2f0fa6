import type { DeviceBackEnd } from '../devices/device-back-end.js';
import type { DeviceReply, DeviceRequest } from '../devices/device-protocol.js';
import type { DeviceRegistry, DevicesHandover } from '../devices/device-registry.js';
import { EAGAIN, EIO, OK, SUSPENDED } from '../ipc/errors.js';
import { EPISODE_CORES, type Episode } from './episode.js';
import { SeededRandom } from './seeded-random.js';

const FAULTY_STEPS = 600;
const CALM_STEPS = 300;
const DRAIN_STEPS = 10_000;
const SPARE = { id: 100, name: 'node2/spare' };
const WRITE_BYTES = 3;
const INDEX = 2;
const LIFE = 'first';

/** A host device: what it says comes from `says`, as far as `isQuiet` lets it; what is written to it is in `heard`. */
class Line {
  readonly says: number[] = [];
  readonly heard: number[] = [];
  /** Bytes that it takes before it is full. */
  room = Number.POSITIVE_INFINITY;
  failure: number = OK;
  opens = 0;
}

type Work = () => void;

/**
 * One back end and one registry with everything between them in queues: each thing happens when `step` chooses it, and
 * whatever is on its way is lost when the primary moves or the link breaks.
 */
export class DeviceWorld {
  readonly line = new Line();
  readonly plugged = new Map<number, string>();
  backEnd: DeviceBackEnd;
  registry: DeviceRegistry;
  life = LIFE;
  isLinked = true;
  device = 1;
  #spare: 'none' | 'plugged' | 'in use' = 'none';
  /** What the host is doing, and timers. */
  host: Work[] = [];
  toBack: Work[] = [];
  toFront: Work[] = [];

  constructor(private readonly cores = EPISODE_CORES) {
    this.backEnd = this.newBackEnd();
    this.backEnd.plug(this.device, '/dev/line');
    this.registry = this.#newRegistry();
    this.announce();
  }

  protected newBackEnd(): DeviceBackEnd {
    const { line } = this;
    const later = (work: (backEnd: DeviceBackEnd) => void): void => {
      const backEnd = this.backEnd;
      this.host.push(() => work(backEnd));
    };
    return new this.cores.DeviceBackEnd({
      open: (id) =>
        later((backEnd) => {
          if (line.failure === OK) line.opens++;
          backEnd.hasOpened(id, line.failure);
        }),
      read: (id, length) =>
        later((backEnd) => {
          if (line.failure !== OK) backEnd.hasRead(id, line.failure);
          else if (line.says.length === 0) backEnd.hasRead(id, EAGAIN);
          else backEnd.hasRead(id, Uint8Array.from(line.says.splice(0, length)));
        }),
      write: (id, bytes) =>
        later((backEnd) => {
          const taken = Math.min(bytes.length, line.room);
          line.room -= taken;
          line.heard.push(...bytes.subarray(0, taken));
          backEnd.hasWritten(id, taken === 0 ? EAGAIN : taken);
        }),
      close: () => {
        line.opens--;
      },
      wakeLater: (id) => later((backEnd) => backEnd.due(id)),
      reply: (reply: DeviceReply, data) => {
        const copy = data.slice();
        this.#post(this.toFront, () => this.registry.reply(INDEX, reply, copy));
      },
    });
  }

  #newRegistry(handover?: DevicesHandover): DeviceRegistry {
    return new this.cores.DeviceRegistry(
      {
        send: (_index, request: DeviceRequest, data) => {
          const copy = data.slice();
          this.#post(this.toBack, () => this.backEnd.request(request, copy));
        },
        plugged: (number, name) => void this.plugged.set(number, name),
        unplugged: (number) => void this.plugged.delete(number),
        changed: () => this.onChange(),
      },
      handover,
    );
  }

  onChange: () => void = () => {};

  #post(queue: Work[], work: Work): void {
    if (this.isLinked) queue.push(work);
  }

  get #devices(): { id: number; name: string }[] {
    const first = { id: this.device, name: 'node2/line' };
    return { none: [first], plugged: [first, SPARE], 'in use': [SPARE] }[this.#spare];
  }

  get hasMoved(): boolean {
    return this.#spare === 'in use';
  }

  /** One request to move the back end to a second port of the same line. When that is done, the first is taken away. */
  moveBackEnd(): void {
    if (this.hasMoved) return;
    if (this.#spare === 'none') {
      this.backEnd.plug(SPARE.id, '/dev/spare');
      this.#spare = 'plugged';
    }
    const progress = this.registry.moveDevice(this.number, this.number + 1);
    if (typeof progress !== 'number' && progress.isDone) {
      this.backEnd.unplug(this.device);
      this.#spare = 'in use';
    }
    this.announce();
  }

  announce(devices = this.#devices): void {
    if (this.isLinked) this.registry.announce(INDEX, { life: this.life, devices });
  }

  /** The primary moves: what is on its way is lost. */
  movePrimary(users: number): void {
    this.toBack = [];
    this.toFront = [];
    const handover = JSON.parse(JSON.stringify(this.registry.handover())) as DevicesHandover;
    this.registry = this.#newRegistry(handover);
    for (let i = 0; i < users; i++) this.registry.reopened(this.number);
  }

  unlink(): void {
    this.isLinked = false;
    this.toBack = [];
    this.toFront = [];
    this.registry.nodeLost(INDEX);
  }

  link(): void {
    this.isLinked = true;
    this.announce();
  }

  get number(): number {
    return [...this.plugged.keys()][0]!;
  }

  /** One step of the host or of the link. @returns false when there is none. */
  step(choice = 0): boolean {
    const queues = [this.host, this.toBack, this.toFront].filter((queue) => queue.length > 0);
    if (queues.length === 0) return false;
    queues[choice % queues.length]!.shift()!();
    return true;
  }

  open(isExclusive = false): number {
    const status = this.settleStatus(() => this.registry.open(this.number, isExclusive));
    if (status === OK) this.registry.opened(this.number, isExclusive);
    return status;
  }

  /** Makes the call again at each `changed`, the only time when failures are reported, until it ends. */
  settleStatus(call: () => number): number {
    let result = call();
    this.onChange = () => {
      if (result === SUSPENDED) result = call();
    };
    for (let steps = 0; result === SUSPENDED && steps < 10_000; steps++) this.step(steps);
    this.onChange = () => {};
    return result;
  }
}

/** A reader and two writers, who check each response against what the device itself has said and heard. */
class Users {
  bytesRead = 0;
  bytesWritten = 0;
  readonly #writers = [100, 101].map((caller) => ({ caller, data: new Uint8Array(0) }));
  #nextByte = 0;
  /** Of writes that ended with EIO: the device may have taken them or not. */
  #doubtful: number[] = [];

  constructor(private readonly world: DeviceWorld) {}

  turn(): void {
    const { registry, number, isLinked } = this.world;
    const bytes = registry.read(number, 4);
    for (const byte of typeof bytes === 'number' ? [] : bytes) {
      if (byte !== (this.bytesRead++ & 255))
        throw new Error(`byte ${this.bytesRead} is not what the device said`);
    }
    for (const writer of this.#writers) {
      if (writer.data.length === 0) {
        if (!isLinked) continue;
        writer.data = Uint8Array.from({ length: WRITE_BYTES }, () => this.#nextByte++);
      }
      const count = registry.write(number, writer.caller, writer.data);
      if (count === SUSPENDED) continue;
      if (count > 0) this.#acknowledged(writer.data.subarray(0, count));
      else if (count === EIO && !isLinked) this.#doubtful.push(...writer.data);
      else throw new Error(`a write ends with ${count}`);
      writer.data = writer.data.subarray(count > 0 ? count : WRITE_BYTES);
    }
  }

  #acknowledged(bytes: Uint8Array): void {
    const heard = this.world.line.heard.splice(0);
    if (!Buffer.from(heard.splice(-bytes.length)).equals(bytes))
      throw new Error('an acknowledged write is not what the device took last');
    for (const byte of heard) {
      const at = this.#doubtful.indexOf(byte);
      if (at < 0) throw new Error('the device took a byte twice, or one that nobody wrote');
      this.#doubtful.splice(at, 1);
    }
    this.#doubtful = [];
    this.bytesWritten += bytes.length;
  }
}

/** No byte of a character device is lost or doubled while the primary and the back end move, the link breaks and the device fills up. */
export const deviceEpisode: Episode = (seed, faults, cores) => {
  const random = new SeededRandom(seed);
  const world = new DeviceWorld(cores);
  const { line } = world;
  const users = new Users(world);
  let [produced, homeMoves] = [0, 0];
  world.open();
  for (let i = 0; i < FAULTY_STEPS; i++) {
    if (random.isLucky(0.1))
      for (let left = random.below(5); left >= 0; left--) line.says.push(produced++ & 255);
    else if (faults.includes('disk') && random.isLucky(0.05)) line.room = random.below(8);
    else if (faults.includes('change') && random.isLucky(0.03)) {
      homeMoves++;
      world.movePrimary(1);
      world.announce();
    } else if (!world.isLinked && random.isLucky(0.2)) world.link();
    else if (faults.includes('partition') && random.isLucky(0.02)) world.unlink();
    else if (i > FAULTY_STEPS / 2 && random.isLucky(0.15)) world.moveBackEnd();
    else world.step(random.below(6));
    users.turn();
  }
  line.room = Number.POSITIVE_INFINITY;
  world.link();
  const writtenBefore = users.bytesWritten;
  for (let i = 0; i < CALM_STEPS || users.bytesRead !== produced; i++) {
    if (i === DRAIN_STEPS) throw new Error(`${users.bytesRead} of ${produced} bytes were read`);
    world.moveBackEnd();
    world.step(random.below(6));
    users.turn();
  }
  if (!world.hasMoved) throw new Error('the move of the back end never ends');
  if (users.bytesWritten === writtenBefore) throw new Error('writers wait for ever');
  return { bytesRead: produced, bytesWritten: users.bytesWritten, homeMoves };
};
