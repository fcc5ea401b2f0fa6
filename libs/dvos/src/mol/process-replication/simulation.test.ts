/**
 * The output rule, the backup's log and the ledger of calls, under seeded losses of nodes. The process is a hash of all its
 * inputs, which decides what it does next; each call appends that hash to a list at the server. Nothing is lost or done twice
 * when that list is the one that the surviving copy remembers.
 */
import { type Endpoint, MAX_RIDING_BYTES, MESSAGE_BYTES, VFS, World } from '@drvs/drvmm-core';
import { describe, expect, test } from '@jest/globals';
import { CallLedger, isAfter } from './call-ledger.js';
import { LogReader, LogWriter } from './log-format.js';
import { ChunkList, LogWindow, type Ticket } from './log-window.js';

const SEEDS = Number(process.env.SEEDS ?? 40);
const STEPS = 4_000;
const CALLER = 4_096 as Endpoint;
const DATA = new Uint8Array(MAX_RIDING_BYTES);
const BUGS = [
  'a call does not wait for the inputs before it',
  'a call does not wait for older replies',
  'a signal leaves no gap in the log',
  'a copy that is cut off is not fenced',
  'a failover loses the ledger',
  'a call that a server holds is served again',
  'the former backup is trusted while calls go on',
] as const;
type Bug = (typeof BUGS)[number];

/** All that a checkpoint has. `isCalling`: call number `sent.length` has not ended. */
interface Image {
  readonly hash: number;
  readonly sent: readonly number[];
  readonly isCalling: boolean;
}

interface Backup {
  image: Image | null;
  readonly chunks: ChunkList<Uint8Array>;
}

const mix = (hash: number, value: number): number =>
  Math.imul(hash ^ value ^ (hash >>> 15), 0x2c1b_3c6d) >>> 0;

/** One copy of the process, on a node of its own. */
class Copy {
  /** Ordered, as its links are: to the backup and back, to the primary and back. */
  readonly links: (() => void)[][] = [[], [], [], []];
  isHeld = false;
  #stream: { backup: Backup; window: LogWindow; writer: LogWriter; isSending: boolean } | null = null;
  #unsent: Ticket | null;

  constructor(
    private readonly run: Run,
    public image: Image,
    private readonly log = new LogReader([]),
    private readonly latest = 0,
  ) {
    this.#unsent = image.isCalling ? { gaps: 0, chunk: -1 } : null;
  }

  get isReplaying(): boolean {
    return !this.log.isAtEnd || isAfter(this.latest, this.image.sent.length - Number(this.#unsent !== null));
  }

  step(): void {
    const { hash, sent, isCalling } = this.image;
    if (isCalling) this.#call();
    // Long runs of calls alternate with stretches in which it reads its clock.
    else if (sent.length % 150 < 30 && hash % 3 === 0) this.#readClock();
    else {
      this.image = { hash, sent: [...sent, hash], isCalling: true };
      this.#unsent = this.#stream?.window.ticket() ?? { gaps: 1, chunk: -1 };
      if (this.#unsent.chunk === this.#stream?.window.chunk) this.flush();
    }
  }

  #readClock(): void {
    const value = this.isReplaying ? this.log.number() : this.run.random.below(1e9);
    if (value === null) throw new Error('the replay has diverged');
    this.image = { ...this.image, hash: mix(this.image.hash, value) };
    if (!this.#stream?.window.isRecording) return;
    this.#stream.writer.number(value);
    if (this.run.bug !== BUGS[0]) this.#stream.window.input();
  }

  #call(): void {
    const ticket = this.#unsent;
    const window = this.#stream?.window;
    if (ticket === null) return;
    if (!this.log.isAtEnd) {
      const reply = this.log.reply();
      if (reply?.sequence !== this.image.sent.length) throw new Error('the replay has diverged');
      this.#unsent = null;
      this.answered(reply.sequence, reply.message, reply.data);
    } else if (window?.needsCapture(ticket)) this.checkpoint();
    else if (!this.isHeld && (window?.allows(ticket) ?? true)) {
      this.#unsent = null;
      this.send();
    }
  }

  send(): void {
    const { sent, isCalling } = this.image;
    if (isCalling && this.#unsent === null)
      this.links[2]!.push(() => this.run.serve(this, sent.length, sent.at(-1)!));
  }

  answered(sequence: number, message: Uint8Array, data: Uint8Array): void {
    const { hash, sent, isCalling } = this.image;
    if (!isCalling || this.#unsent !== null || sequence !== sent.length) return;
    this.image = { hash: mix(hash, message[0]! + data.length), sent, isCalling: false };
    if (!this.#stream?.window.isRecording) return;
    this.#stream.writer.reply({ outcome: 0, sequence, message, data });
    if (this.run.bug !== BUGS[1]) this.#stream.window.reply(data.length);
  }

  /** Its handler changes it at a point that no log has. */
  signal(): void {
    if (this.isReplaying || this.image.isCalling) return;
    this.image = { ...this.image, hash: mix(this.image.hash, 10) };
    if (this.run.bug !== BUGS[2]) this.#stream?.window.gap();
  }

  flush(): void {
    if (!this.#stream?.window.isRecording || this.#stream.writer.length === 0) return;
    const { backup, window, writer } = this.#stream;
    const [entries, number] = [writer.take(), window.seal()];
    this.links[0]!.push(() => {
      backup.chunks.add(number, entries);
      this.links[1]!.push(() => window.acknowledged(number));
    });
  }

  checkpoint(then = (): void => {}): void {
    const stream = this.#stream;
    if (stream === null || stream.isSending) return;
    this.flush();
    stream.writer.take();
    stream.isSending = true;
    const [image, position] = [this.image, stream.window.capture()];
    // Its memory takes a while, and later chunks pass it.
    const arrive = (delay: number): void => {
      if (delay > 0) return void this.links[0]!.push(() => arrive(delay - 1));
      stream.backup.image = image;
      stream.backup.chunks.trim(position.next);
      this.links[1]!.push(() => {
        stream.window.checkpointed(position);
        stream.isSending = false;
        then();
      });
    };
    arrive(1 + this.run.random.below(4));
  }

  /** The primary's `copy`. */
  copyTo(backup: Backup, then: () => void): void {
    this.isHeld = this.run.bug !== BUGS[6];
    this.#stream = { backup, window: new LogWindow(), writer: new LogWriter(), isSending: false };
    if (this.#unsent !== null) this.#unsent = { gaps: 1, chunk: -1 };
    this.checkpoint(then);
  }
}

/** The primary with its server, and all copies that still run. */
class Run {
  readonly random: World['random'];
  readonly effects: number[] = [];
  recoveries = 0;
  current: Copy;
  #ghost: Copy | null = null;
  #ledger = new CallLedger();
  /** The row of the process. */
  #backup: Backup | null = null;
  #isChanging = false;
  /** The server has had its effect and answers later, as after a sync. */
  #late: (() => void)[] = [];
  /** Replication of the row, and the commit behind it. */
  #orders: (() => void)[] = [];

  constructor(
    seed: number,
    readonly bug: Bug | null,
  ) {
    this.random = new World(seed, 0, 0).random;
    this.#ledger.open(CALLER);
    this.current = new Copy(this, { hash: seed, sent: [], isCalling: false });
  }

  serve(from: Copy, sequence: number, effect: number): void {
    if (from !== this.current && this.bug !== BUGS[3]) return;
    const known = this.#ledger.asked(CALLER, VFS, sequence);
    if (known === 'pending') return;
    const send = (answer: { sequence: number; message: Uint8Array; data: Uint8Array } | null): void => {
      const to = this.bug === BUGS[3] ? [this.current, from] : [this.current];
      for (const copy of answer ? to : [])
        copy.links[3]!.push(() => copy.answered(answer!.sequence, answer!.message, answer!.data));
    };
    if (known !== null) {
      send(known);
      return;
    }
    this.effects.push(effect);
    const message = new Uint8Array(MESSAGE_BYTES).fill(this.random.below(256));
    const data = DATA.subarray(0, this.random.below(30) === 0 ? MAX_RIDING_BYTES : this.random.below(9));
    const answer = (): void => send(this.#ledger.answered(CALLER, VFS, message, data));
    if (this.random.below(10) === 0) this.#late.push(answer);
    else answer();
  }

  step(hasFaults: boolean): void {
    const { random } = this;
    const copy = this.#ghost !== null && random.below(4) === 0 ? this.#ghost : this.current;
    copy.step();
    for (const [at, link] of copy.links.entries()) if (random.below(at < 2 ? 4 : 2) === 0) link.shift()?.();
    if (random.below(30) === 0) this.#late.shift()?.();
    if (random.below(15) === 0) this.#orders.shift()?.();
    if (this.#backup === null) this.#changeBackup();
    const event = random.below(hasFaults ? 1_200 : 1);
    if (event === 1) this.#failOver();
    else if (event > 1 && event < 6) this.#recover();
    else if (event >= 6 && event < 9) this.#changeBackup();
    else if (event >= 9 && event < 12) copy.checkpoint();
    else if (event >= 12 && event < 20) copy.signal();
    else if (event >= 20 && event < 23) copy.flush();
  }

  #changeBackup(): void {
    const copy = this.current;
    if (this.#isChanging || copy.isReplaying) return;
    this.#isChanging = true;
    const backup: Backup = { image: null, chunks: new ChunkList() };
    copy.copyTo(backup, () =>
      this.#orders.push(() => {
        if (copy !== this.current) return;
        this.#backup = backup;
        this.#isChanging = false;
        copy.isHeld = false;
      }),
    );
  }

  /** The node of the process crashes, or is cut off and runs on. */
  #recover(): void {
    if (this.#backup === null) return;
    const { image, chunks } = this.#backup;
    this.#ghost = this.random.below(2) === 0 ? this.current : null;
    if (this.#late.length > 0 && this.bug !== BUGS[5]) this.#ledger.orphan(CALLER);
    const log = new LogReader(chunks.replayable());
    this.current = new Copy(this, image!, log, this.#ledger.rangeOf(CALLER)!.latest);
    this.#backup = null;
    this.#isChanging = false;
    this.recoveries++;
  }

  /** Another primary has the ledger. What was on its way to or from the former one is lost, and the call is sent again. */
  #failOver(): void {
    for (const answer of this.#late.splice(0)) answer();
    const state = this.#ledger.pack();
    this.#ledger = new CallLedger();
    this.#ledger.restore(
      this.bug === BUGS[4] ? state.map((account) => ({ ...account, answers: [] })) : state,
    );
    this.current.links[2]!.length = 0;
    this.current.links[3]!.length = 0;
    this.current.send();
  }
}

/** @returns how often the process was recovered. @throws Error when an effect is lost or done twice, or the process hangs */
function simulate(seed: number, bug: Bug | null): number {
  const run = new Run(seed, bug);
  for (let step = 0; step < STEPS; step++) run.step(true);
  const goal = run.effects.length + 5;
  for (let step = 0; run.current.image.sent.length < goal || run.current.image.isCalling; step++) {
    if (step > 10 * STEPS) throw new Error(`seed ${seed}: the process hangs`);
    run.step(false);
  }
  if (run.effects.join() !== run.current.image.sent.join())
    throw new Error(`seed ${seed}: the server and the process disagree on its calls`);
  return run.recoveries;
}

describe('a replicated process whose nodes are lost', () => {
  test('has each of its effects exactly once', () => {
    let recoveries = 0;
    for (let seed = 1; seed <= SEEDS; seed++) recoveries += simulate(seed, null);
    expect(recoveries).toBeGreaterThan(5 * SEEDS);
  });

  test.each(BUGS)('does not when %s', (bug) => {
    expect(() => {
      for (let seed = 1; seed <= 200; seed++) simulate(seed, bug);
    }).toThrow(/diverged|disagree|hangs/);
  });
});

test('sequence numbers are compared across their wrap-around', () => {
  expect([isAfter(1, 0), isAfter(0, 0x7fff_ffff), isAfter(0x7fff_ffff, 0), isAfter(5, 5)]).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

test('a damaged log gives no entry instead of an error', () => {
  const { random } = new World(1, 0, 0);
  const writer = new LogWriter();
  writer.number(1.5);
  writer.bytes(3, Uint8Array.of(1, 2, 3));
  writer.reply({ outcome: -4, sequence: 9, message: new Uint8Array(MESSAGE_BYTES), data: Uint8Array.of(7) });
  const log = writer.take();
  const read = (bytes: Uint8Array) => {
    const reader = new LogReader([bytes]);
    return [reader.number(), reader.bytes()?.result, reader.reply()?.data, reader.isAtEnd];
  };
  expect(read(log)).toEqual([1.5, 3, Uint8Array.of(7), true]);
  for (let round = 0; round < 2_000; round++) {
    const damaged = new Uint8Array(log.subarray(0, random.below(log.length)));
    damaged[random.below(log.length)] = random.below(256);
    expect(() => read(damaged)).not.toThrow();
  }
});
