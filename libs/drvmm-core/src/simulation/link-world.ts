import { LinkKind, SLICE_BYTES } from '../transport/link-frame.js';
import type { LinkSession } from '../transport/link-session.js';
import type { GateUser, SendGate } from '../transport/send-gate.js';
import { BURST_MS } from '../transport/token-bucket.js';
import { EPISODE_CORES, type Episode } from './episode.js';
import type { FaultKind } from './faults.js';
import { SeededRandom } from './seeded-random.js';

const FAULTY_STEPS = 2_500;
const CALM_STEPS = 400;
const DRAIN_STEPS = 100_000;
/** A slice with its headers: by so much a write may exceed the room that there was. */
const LONGEST_FRAME_BYTES = SLICE_BYTES + 64;
export const LOST_AFTER_MS = 6_000;

/** One end: what it received, by session; frames are numbered within each session of theirs. */
class End {
  session: LinkSession;
  peer!: End;
  isUp = false;
  isFlushDue = false;
  /** Bytes on their way to the other end, in pieces of any size; null: no connection. */
  wire: Buffer[] | null = null;
  sent = { ipc: 0, control: 0 };
  received = { ipc: 0, control: 0 };
  /** Of the other end's session of the frames received, as they say. */
  hears = '';
  ups = 0;
  losses = 0;
  readonly gate: SendGate<GateUser>;
  #wakeAtMs = Number.POSITIVE_INFINITY;
  /** 0: no limit. */
  #bytesPerMs = 0;
  /** When all that was written would have left at exactly the rate. */
  #paidAtMs = 0;

  constructor(
    readonly world: LinkWorld,
    readonly index: number,
    public incarnation: number,
  ) {
    this.gate = new world.cores.SendGate({
      nowMs: () => world.now,
      wakeIn: (ms) => {
        this.#wakeAtMs = world.now + Math.ceil(ms);
      },
    });
    this.session = this.make();
  }

  /** Lifts the limit, or sets one that is near what this end sends on average. */
  changeRate(): void {
    const { random } = this.world;
    this.#bytesPerMs = random() < 0.4 ? 0 : 10 + random() * 100;
    this.#paidAtMs = 0;
    this.gate.setRate(this.#bytesPerMs * 1_000);
  }

  /** By virtual scheduling (ITU-T I.371), independently of the bucket. What keeps the link alive need not wait, and is left out. */
  #auditRate(bytes: Buffer): void {
    const kind = bytes[1]! & 15;
    if (this.#bytesPerMs === 0 || (kind !== LinkKind.Ipc && kind !== LinkKind.Control)) return;
    const { now } = this.world;
    this.#paidAtMs = Math.max(this.#paidAtMs, now) + bytes.length / this.#bytesPerMs;
    const excess = (this.#paidAtMs - now - BURST_MS) * this.#bytesPerMs;
    if (excess > Math.min(bytes.length, LONGEST_FRAME_BYTES))
      throw new Error(`${Math.round(excess)} bytes more than the rate allows`);
  }

  /** The other end has all that this one sent in their present session. */
  get isDrained(): boolean {
    const { ipc, control } = this.peer.received;
    return this.isUp && ipc === this.sent.ipc && control === this.sent.control;
  }

  get name(): string {
    return `${this.index}.${this.incarnation}.${this.ups}`;
  }

  make(): LinkSession {
    return new this.world.cores.LinkSession({
      index: this.index,
      peerIndex: 1 - this.index,
      incarnation: `run ${this.incarnation}`,
      lostAfterMs: LOST_AFTER_MS,
      newSessionId: () => String(this.world.random()),
      port: {
        write: (bytes) => {
          this.#auditRate(bytes);
          this.gate.sent(bytes.length);
          this.wire?.push(bytes);
          return this.world.random() < 0.7;
        },
        disconnect: () => this.world.cut(),
        garbage: () => void this.world.garbage++,
        wantsFlush: () => {
          this.isFlushDue = true;
        },
        room: () => {
          if (this.#bytesPerMs > 0) return this.gate.room(this.session);
          // Any allowance that a gate shared with other links gives: none for now, little, all.
          const dice = this.world.random();
          if (dice < 0.8) return dice < 0.4 ? Number.POSITIVE_INFINITY : 1 + Math.floor(dice * 3_000);
          this.isFlushDue = true;
          return 0;
        },
        up: () => {
          if (this.isUp) throw new Error('up twice');
          this.isUp = true;
          this.ups++;
          this.sent = { ipc: 0, control: 0 };
          this.received = { ipc: 0, control: 0 };
          this.hears = '';
        },
        lost: () => {
          if (!this.isUp) throw new Error('lost while it was not up');
          this.isUp = false;
          this.losses++;
        },
        ipc: (frame) => this.took('ipc', frame),
        control: (frame) => {
          this.took('control', frame);
          if (this.world.random() < 0.5) this.session.giveBack(frame.fill(0));
        },
        drained() {},
        renew() {},
      },
    });
  }

  took(lane: 'ipc' | 'control', frame: Uint8Array): true {
    if (!this.isUp) throw new Error('a frame before up');
    const [name, number, filler] = Buffer.from(frame).toString('latin1').split('|') as [
      string,
      string,
      string,
    ];
    if (this.hears === '') this.hears = name;
    if (name !== this.hears) throw new Error(`frames of session ${name} in session ${this.hears}`);
    if (Number(number) !== ++this.received[lane]) {
      throw new Error(`${lane} ${number} arrives as number ${this.received[lane]}`);
    }
    if (lane === 'control' && filler.length !== (Number(number) * 7_919) % 200_000)
      throw new Error('torn frame');
    this.world.frames++;
    return true;
  }

  send(): void {
    if (!this.isUp) return;
    this.session.sendIpc(Buffer.from(`${this.name}|${++this.sent.ipc}|`));
    if (this.world.random() < 0.05) {
      const number = ++this.sent.control;
      const frame = Buffer.from(`${this.name}|${number}|${'b'.repeat((number * 7_919) % 200_000)}`);
      // Whole, or in two pieces of which the second stays ours.
      const at = this.world.random() < 0.5 ? frame.length : Math.floor(this.world.random() * frame.length);
      this.session.sendControl(frame.subarray(0, at), frame.subarray(at));
      frame.fill(0, at);
    }
  }

  flushIfDue(): void {
    if (this.#wakeAtMs <= this.world.now) {
      this.#wakeAtMs = Number.POSITIVE_INFINITY;
      this.gate.wake();
    }
    if (!this.isFlushDue) return;
    this.isFlushDue = false;
    this.session.flush();
  }

  /** Some bytes arrive at the other end. */
  carry(): void {
    const { wire } = this;
    if (wire === null || wire.length === 0) return;
    const all = Buffer.concat(wire);
    const max = this.world.random() < 0.2 ? 30 : 200_000;
    const length = 1 + Math.floor(this.world.random() * Math.min(all.length, max));
    wire.length = 0;
    if (length < all.length) wire.push(all.subarray(length));
    this.peer.session.receive(Buffer.from(all.subarray(0, length)), this.world.now);
  }
}

/** Two containers with a limit of their rate each, over connections that stall and break at any byte. */
export class LinkWorld {
  readonly random: () => number;
  readonly ends: [End, End];
  now = 0;
  garbage = 0;
  frames = 0;

  constructor(
    seed: number,
    readonly cores = EPISODE_CORES,
  ) {
    this.random = new SeededRandom(seed).next;
    this.ends = [new End(this, 0, 1), new End(this, 1, 1)];
    this.ends[0].peer = this.ends[1];
    this.ends[1].peer = this.ends[0];
  }

  connect(): void {
    if (this.ends[0].wire !== null || this.ends.some((end) => end.session.isConnected)) return;
    for (const end of this.ends) end.wire = [];
    for (const end of this.ends) end.session.connected(this.now);
  }

  cut(): void {
    for (const end of this.ends) {
      end.wire = null;
      end.session.disconnected(this.now);
    }
  }

  /** Nothing more is sent, and all must arrive. */
  drain(): void {
    for (let i = 0; !this.ends.every((end) => end.isDrained); i++) {
      if (i === DRAIN_STEPS) throw new Error('frames never arrive, or the link stays down');
      this.now += 10;
      this.connect();
      for (const end of this.ends) {
        end.carry();
        end.session.writable();
        end.flushIfDue();
      }
    }
  }

  step(faults: readonly FaultKind[] = []): void {
    const { random } = this;
    this.now += random() * 40;
    const end = this.ends[random() < 0.5 ? 0 : 1];
    const dice = random();
    if (dice < 0.3) end.send();
    else if (dice < 0.8) end.carry();
    else if (dice < 0.84) end.session.writable();
    else if (dice < 0.88) for (const one of this.ends) one.session.tick(this.now);
    else if (dice < 0.96) this.connect();
    else if (faults.includes('loss') && dice < 0.975) this.cut();
    else if (faults.includes('partition') && dice >= 0.975 && dice < 0.977) {
      this.cut();
      this.now += LOST_AFTER_MS + 1;
      end.session.tick(this.now); // The other may not have noticed.
    } else if (faults.includes('crash') && dice >= 0.999) {
      this.cut();
      if (end.isUp) end.losses++;
      end.isUp = false;
      end.incarnation++;
      end.gate.leave(end.session);
      end.session = end.make();
    }
    for (const one of this.ends) one.flushIfDue();
  }
}

/** Frames arrive once and in order by lane, or the session is said to be lost; the rate is kept; the link comes up again. */
export const linkEpisode: Episode = (seed, faults, cores) => {
  const world = new LinkWorld(seed, cores);
  const [a, b] = world.ends;
  for (let i = 0; i < FAULTY_STEPS; i++) {
    if (world.random() < 0.005) for (const end of world.ends) end.changeRate();
    world.step(faults);
  }
  for (let i = 0; i < CALM_STEPS; i++) world.step();
  world.drain();
  return {
    frames: world.frames,
    sessions: a.ups,
    heldByRate: a.gate.counters.heldTimes + b.gate.counters.heldTimes,
  };
};
