import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { DrvsError, MigrationMode, msg, type RpcHandler, type RpcPeer } from '@drvs/contracts';
import { CompressionChoice, type Endpoint } from '@drvs/drvmm-core';
import { type Ending, EndingShape } from '@drvs/dvos/processes';
import { z } from 'zod';
import { ProcessIo } from '../../abi/process-io.js';
import { ProcessTerms } from '../../abi/process-terms.js';
import { MAX_PAGES, PAGE_BYTES } from '../../loader/shared-memory.js';
import type { Kernel, ProcessOutline } from '../../wasm/kernel/kernel.js';
import {
  COPY_BYTES_FREE,
  memoryParts,
  NO_PART,
  nonZeroBlocks,
  PART_BYTES,
  PART_PAGES,
  packPart,
  unpackPart,
} from '../../wasm/kernel/machine-state.js';
import { Shadows } from '../../wasm/kernel/shadows.js';
import { PART_BLOCKS, type Round, type TrackedCopy } from '../../wasm/kernel/tracked-copy.js';
import { TaskRecord } from '../servers/rs/task-supervisor.js';
import type { LocalForks } from '../slots/local-forks.js';

/**
 * The system task of a container: what PM on the primary has its kernel do, and how kernels hand processes to each other.
 *
 *     primary ──start, signal, counters, depart, rollback, departed, activate, callOff──▶ any container
 *     source ──expect, part…, record, part…, install────▶ target  (directly, while the primary waits for `depart`)
 *            ──postCopy, part…, record, part…, install──▶         (the same by post-copy)
 *     any container ──ended──▶ primary                   (repeated until the primary has it)
 *
 * The calls go over the control lane of the transport. Each may be made twice without harm: endpoints are never used
 * again, so what a call says of one can be checked.
 */

const Hash = z.string().regex(/^[0-9a-f]{64}$/);
const EndpointNumber = z.int();

const Identity = z.object({
  endpoint: EndpointNumber,
  pid: z.int(),
  args: z.array(z.string()),
  env: z.array(z.string()),
  programHash: Hash,
  terms: ProcessTerms.optional(),
});

const SignalChange = z.enum(['stopped', 'continued']);

const Counters = z.object({
  endpoint: EndpointNumber,
  pid: z.int(),
  state: z.enum(['running', 'waiting', 'stopped', 'migrating']),
  cpuMs: z.number(),
  memoryBytes: z.number(),
  ipc: z.object({ calls: z.int(), latencyUs: z.number() }).optional(),
  io: ProcessIo.optional(),
});
export type Counters = z.infer<typeof Counters>;

/** How the drivers of a node's devices have fared. */
const DriverRecord = z.object({ restarts: z.int(), lastFailure: z.string() });
export type DriverRecord = z.infer<typeof DriverRecord>;

const Reads = z.object({ vfs: z.int(), pm: z.int() });

const NodeCounters = z.object({
  processes: z.array(Counters),
  memoryBytes: z.number(),
  memoryLimitBytes: z.number(),
  cpuMilli: z.int(),
  /** Processes that wait for a turn. */
  runnable: z.int(),
  drivers: DriverRecord,
  tasks: z.array(TaskRecord),
  /** Calls that the copies of servers there have served instead of the primary. */
  reads: Reads,
});
export type NodeCounters = z.infer<typeof NodeCounters>;

export const EndedReport = z.object({
  endpoint: EndpointNumber,
  pid: z.int(),
  ending: EndingShape,
  cpuMs: z.number(),
});
export type EndedReport = z.infer<typeof EndedReport>;

const Departed = z.object({
  bytes: z.number(),
  /** Milliseconds from the freeze to the target's word that all is there, less what it has computed there meanwhile. */
  frozenMs: z.number(),
  /** 1: all was sent while it stood still; more: copies of what had changed meanwhile were sent before. */
  rounds: z.int(),
});
export type Departed = z.infer<typeof Departed>;

const Outline = Identity.extend({ id: z.int(), memoryPages: z.int() });
/** A sender of release 0.5.0 compresses parts only for a target that says so. */
const Expected = z.object({ takesPacked: z.boolean().default(false) });

export const SystaskMethods = {
  /** Body: the instrumented module. Returns when it is compiled. */
  'systask.program': { params: z.object({ hash: Hash }), result: z.object({}) },
  'systask.hasProgram': { params: z.object({ hash: Hash }), result: z.object({ has: z.boolean() }) },
  /** `started` false: the program is not here (any more); send it and ask again. */
  'systask.start': { params: Identity, result: z.object({ started: z.boolean() }) },
  /** The process goes on as another program. `started` as above. */
  'systask.exec': { params: Identity, result: z.object({ started: z.boolean() }) },
  /** A child that is what the process is now, in the call that asks for it. */
  'systask.fork': {
    params: z.object({
      endpoint: EndpointNumber,
      child: z.object({ endpoint: EndpointNumber, pid: z.int() }),
      isLeaving: z.boolean().optional(),
    }),
    result: z.object({}),
  },
  /** `found` false: it has ended already; the report is on its way. `change`: what the signal has done to it. */
  'systask.signal': {
    params: z.object({ endpoint: EndpointNumber, signal: z.int(), reason: z.string().nullable() }),
    result: z.object({ found: z.boolean(), change: SignalChange.nullable().default(null) }),
  },
  /** To all of them at one instant, and to the children that they have forked and the primary may not know yet. */
  'systask.signalGroup': {
    params: z.object({ endpoints: z.array(EndpointNumber), signal: z.int() }),
    result: z.object({ changes: z.array(z.object({ endpoint: EndpointNumber, change: SignalChange })) }),
  },
  /** The process goes on under these terms. */
  'systask.terms': {
    params: z.object({ endpoint: EndpointNumber, terms: ProcessTerms }),
    result: z.object({}),
  },
  'systask.counters': { params: z.object({ isRunningOnly: z.boolean().optional() }), result: NodeCounters },
  /** Freezes and sends the image to container `to`; frozen it stays until `rollback` or `departed`. */
  'systask.depart': {
    params: z.object({
      id: z.int(),
      endpoint: EndpointNumber,
      to: z.int(),
      mode: MigrationMode.default('pre-copy'),
    }),
    result: Departed,
  },
  /** Stops the sending and lets the process go on. */
  'systask.rollback': { params: z.object({ id: z.int(), endpoint: EndpointNumber }), result: z.object({}) },
  'systask.departed': {
    params: z.object({ endpoint: EndpointNumber, to: z.int(), epoch: z.int() }),
    result: z.object({}),
  },
  'systask.activate': {
    params: z.object({ id: z.int(), endpoint: EndpointNumber, epoch: z.int() }),
    result: z.object({}),
  },
  'systask.callOff': { params: z.object({ id: z.int() }), result: z.object({}) },
  /** Whether the image is all there: what the primary asks when the source was lost before it could say so. */
  'systask.arrived': {
    params: z.object({ id: z.int() }),
    result: z.object({ isInstalled: z.boolean() }),
  },
  /** From the source: this process will come, and its memory before its record. */
  'systask.expect': { params: Outline, result: Expected },
  /** The same, with its record first. Returns when the target is ready to let it run. */
  'systask.postCopy': { params: Outline, result: Expected },
  /** From the source: the process has grown during pre-copy. */
  'systask.grown': {
    params: z.object({ id: z.int(), memoryPages: z.int().min(0).max(MAX_PAGES) }),
    result: z.object({}),
  },
  /** From the source. Body: the record. `missingParts`: in post-copy, what is still to come, unless that is everything. */
  'systask.record': {
    params: z.object({ id: z.int(), missingParts: z.array(z.int().min(0)).optional() }),
    result: z.object({}),
  },
  /** From the source. Body: a part of the memory, or its packed form. */
  'systask.part': {
    params: z.object({
      id: z.int(),
      isPacked: z.boolean().default(false),
      /** In post-copy: it has all of the PART_PAGES pages from this one on. */
      firstPage: z
        .int()
        .min(0)
        .max(MAX_PAGES - PART_PAGES)
        .optional(),
    }),
    /** The page that the process waits for. */
    result: z.object({ wanted: z.int().min(0).nullish() }),
  },
  'systask.install': {
    params: z.object({ id: z.int(), checksum: z.int() }),
    result: z.object({ computedMs: z.number().default(0) }),
  },
} as const;
type Method = keyof typeof SystaskMethods;
type Params<M extends Method> = z.infer<(typeof SystaskMethods)[M]['params']>;
type Result<M extends Method> = z.infer<(typeof SystaskMethods)[M]['result']>;

/** The primary's client of a container's system task, its own or a far one. */
export type SystaskPort = <M extends Method>(
  method: M,
  params: Params<M>,
  options?: { body?: Uint8Array; timeoutMs?: number },
) => Promise<Result<M>>;

const MAX_PARTS_IN_FLIGHT = 32;
/** Their bytes: they fill the window of the control lane. What came beyond it would be copied once more, to wait. */
const MAX_BYTES_IN_FLIGHT = 7 * PART_BYTES;
/** All that are in progress, over a link that is held to 1 Mbit/s. That the other node is gone its link says sooner. */
const PART_TIMEOUT_MS = 100_000;
/** The guests of a node let a small image pass before them; a large one shares the thread with them. */
const HOLD_MS = 20;
/** A large program is compared with a shadow up to this size, which spares it a second compilation. */
const MAX_SHADOW_BYTES = 512 * 1024 * 1024;
/** So much is sent in a few milliseconds: no further round before the process stops. */
const REST_BYTES = 1024 * 1024;
/** Rounds of copying while it goes on; each must be at most half of the one before, or it never comes to an end. */
const MAX_ROUNDS = 8;
/** A frozen process may have to end a copy first; the number of checks, and their interval. */
const FREEZE_TRIES = 100;
const FREEZE_RETRY_MS = 2;

export interface SystaskOptions {
  readonly index: number;
  readonly kernel: Kernel;
  readonly forks: Pick<LocalForks, 'whenRegistered' | 'withOffspring'>;
  /** The container's share of CPU now. */
  cpuMilli(): number;
  drivers(): DriverRecord;
  tasks(): TaskRecord[];
  reads(): z.infer<typeof Reads>;
  /** The control lane to a peer, while there is one. */
  control(peer: number): RpcPeer | undefined;
}

interface Departure {
  readonly id: number;
  /** A rollback stops the sending. */
  readonly abort: AbortController;
  reservedBytes: number;
  /** What tracks the changes since pre-copy: one of the two, or none without pre-copy. */
  shadow: Uint8Array | null;
  tracked: TrackedCopy | null;
}

export class Systask {
  readonly #kernel: Kernel;
  readonly #options: SystaskOptions;
  /** Those in progress, by endpoint. */
  readonly #departures = new Map<number, Departure>();
  readonly #shadows = new Shadows();
  /** By link: what one image learns about it, the next one need not. */
  readonly #compression = new WeakMap<RpcPeer, CompressionChoice>();

  constructor(options: SystaskOptions) {
    this.#options = options;
    this.#kernel = options.kernel;
  }

  /** The port for the primary itself, whose system task is in the same process. */
  readonly local: SystaskPort = async (method, params, options = {}) =>
    (await this.#perform(method, params, options.body ?? NO_BYTES)) as never;

  /** Serves the peer at the other end of a control lane. */
  serve(rpc: RpcPeer): void {
    for (const method of Object.keys(SystaskMethods) as Method[]) {
      const perform: RpcHandler = (params, { body }) =>
        this.#perform(method, SystaskMethods[method].params.parse(params) as never, body);
      if (method === 'systask.part') rpc.handleAtOnce(method, perform);
      else rpc.handle(method, perform);
    }
  }

  /** Not async: what needs no waiting is done before this returns, so that pipelined calls keep their order. */
  #perform<M extends Method>(method: M, params: Params<M>, body: Uint8Array): unknown {
    const kernel = this.#kernel;
    const p = params as Params<Method> & Record<string, never>;
    const endpoint = p.endpoint as unknown as Endpoint;
    switch (method as Method) {
      case 'systask.program':
        return kernel.modules.add(p.hash, body.slice()).then(() => ({}));
      case 'systask.hasProgram':
        return { has: kernel.modules.get(p.hash) !== undefined };
      case 'systask.start':
      case 'systask.exec': {
        const identity = { ...(params as Params<'systask.start'>), endpoint };
        const module = kernel.modules.get(identity.programHash);
        if (module === undefined) return { started: false };
        if (method === 'systask.start') kernel.start(identity, module);
        else kernel.exec(identity, module);
        return { started: true };
      }
      case 'systask.fork': {
        const { child, isLeaving } = params as Params<'systask.fork'>;
        kernel.fork(endpoint, { ...child, endpoint: child.endpoint as Endpoint }, isLeaving);
        return {};
      }
      case 'systask.signal':
        return kernel.signal(endpoint, p.signal, p.reason);
      case 'systask.signalGroup': {
        const changes = this.#options.forks
          .withOffspring(p.endpoints as Endpoint[])
          .map((member) => ({ endpoint: member, change: kernel.signal(member, p.signal).change }));
        return { changes: changes.filter(({ change }) => change !== null) };
      }
      case 'systask.terms':
        kernel.setTerms(endpoint, (params as Params<'systask.terms'>).terms);
        return {};
      case 'systask.counters':
        return {
          processes: kernel.counters(p.isRunningOnly),
          memoryBytes: kernel.memory.usedBytes,
          memoryLimitBytes: kernel.memory.limitBytes,
          cpuMilli: this.#options.cpuMilli(),
          runnable: kernel.scheduler.runnable,
          drivers: this.#options.drivers(),
          tasks: this.#options.tasks(),
          reads: { ...this.#options.reads() },
        };
      case 'systask.depart':
        return this.#depart(p.id, endpoint, p.to, p.mode);
      case 'systask.rollback':
        this.#rollBack(p.id, endpoint);
        return {};
      case 'systask.departed':
        kernel.departed(endpoint, p.to, p.epoch);
        return {};
      case 'systask.activate':
        kernel.activate(p.id, endpoint, p.epoch);
        kernel.scheduler.resume();
        return {};
      case 'systask.callOff':
        kernel.callOff(p.id);
        kernel.scheduler.resume();
        return {};
      case 'systask.arrived':
        return { isInstalled: kernel.isInstalled(p.id) };
      case 'systask.expect':
        kernel.expect(p.id, { ...(params as Params<'systask.expect'>), endpoint });
        return { takesPacked: true };
      case 'systask.postCopy':
        return kernel
          .expectRecordFirst(p.id, { ...(params as Params<'systask.postCopy'>), endpoint })
          .then(() => ({ takesPacked: true }));
      case 'systask.grown':
        kernel.expectMore(p.id, p.memoryPages);
        return {};
      case 'systask.record':
        kernel.scheduler.hold(HOLD_MS);
        kernel.arrive(p.id, body, p.missingParts);
        return {};
      case 'systask.part': {
        kernel.addPart(p.id, p.isPacked ? unpackPart(body) : body);
        const headStart = kernel.postCopyOf(p.id);
        if (p.firstPage !== undefined) headStart?.arrived(p.firstPage);
        return { wanted: headStart?.wanted };
      }
      case 'systask.install':
        kernel.install(p.id, p.checksum);
        return { computedMs: kernel.postCopyOf(p.id)?.computedMs ?? 0 };
      default:
        throw new DrvsError('NotFound', msg`the system task has no call ${method}`);
    }
  }

  async #depart(id: number, endpoint: Endpoint, to: number, mode: MigrationMode): Promise<Departed> {
    if (this.#departures.has(endpoint))
      throw new DrvsError('MigrationUnderWay', 'the process is already migrating');
    const target = this.#options.control(to);
    if (target === undefined) {
      throw new DrvsError(
        'MigrationFailed',
        msg`the nodes have no link to each other (container ${to} is unreachable)`,
        {
          hint: 'The process stays where it was. Check `drvs node list`.',
        },
      );
    }
    const departure: Departure = {
      id,
      abort: new AbortController(),
      reservedBytes: 0,
      shadow: null,
      tracked: null,
    };
    this.#departures.set(endpoint, departure);
    try {
      const { signal } = departure.abort;
      const compression = this.#compression.getOrInsertComputed(target, () => new CompressionChoice());
      const sending = new Sending(target, id, signal, compression);
      const outline = this.#kernel.outline(endpoint);
      const isPostCopy = outline !== null && mode === 'post-copy';
      if (outline !== null && mode !== 'pre-copy') {
        // The target makes room and a machine while the process still runs.
        sending.expect(outline, isPostCopy ? 'systask.postCopy' : 'systask.expect');
        await sending.settled();
      }
      let rounds = 0;
      if (outline !== null && mode === 'pre-copy') rounds = await this.#preCopy(outline, sending, departure);
      // System calls wait for the last page, so a large process must not leave its whole memory behind.
      else if (isPostCopy && outline.memoryPages * PAGE_BYTES > COPY_BYTES_FREE)
        rounds = await this.#preCopyTracked(outline, sending, departure);
      await this.#freeze(endpoint, signal);
      const began = performance.now();
      this.#kernel.scheduler.hold(HOLD_MS);
      const { record, memory, parts } = this.#kernel.depart(endpoint, departure.shadow);
      if (isPostCopy) await sending.onDemand(record, memory, departure.tracked?.takeWritten());
      else {
        sending.record(record);
        for (const part of departure.tracked?.changes().parts ?? parts) await sending.part(part);
      }
      const computedMs = await sending.end();
      const frozenMs = performance.now() - began - computedMs;
      return { bytes: sending.bytes, frozenMs, rounds: rounds + 1 };
    } finally {
      departure.tracked?.close();
      this.#kernel.memory.release(departure.reservedBytes);
      if (departure.shadow !== null) this.#shadows.giveBack(departure.shadow);
      this.#kernel.scheduler.resume();
      if (this.#departures.get(endpoint) === departure) this.#departures.delete(endpoint);
    }
  }

  #rollBack(id: number, endpoint: Endpoint): void {
    const departure = this.#departures.get(endpoint);
    // A later migration of it is in progress: this is the echo of an earlier one.
    if (departure !== undefined && departure.id !== id) return;
    departure?.abort.abort(new DrvsError('Cancelled', 'the migration was cancelled'));
    this.#departures.delete(endpoint);
    this.#kernel.thaw(endpoint);
  }

  async #freeze(endpoint: Endpoint, signal: AbortSignal): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      await new Promise<void>((resolve) => this.#options.forks.whenRegistered(endpoint, resolve));
      signal.throwIfAborted();
      try {
        this.#kernel.freeze(endpoint);
        await this.#kernel.atRest(endpoint);
        return signal.throwIfAborted();
      } catch (error) {
        if (!(error instanceof DrvsError) || error.code !== 'StateConflict' || attempt === FREEZE_TRIES)
          throw error;
      }
      await sleep(FREEZE_RETRY_MS);
    }
  }

  /**
   * Sends the memory while the process goes on, and then what has changed since, until little is left to be sent while it
   * stands still or it gets no less. A small memory is compared with a shadow; the writes to a large one are tracked.
   * @returns the rounds that it took; 0 when there was room for neither
   */
  async #preCopy(outline: ProcessOutline, sending: Sending, departure: Departure): Promise<number> {
    const { endpoint } = outline;
    const bytes = outline.memoryPages * PAGE_BYTES;
    sending.expect(outline);
    if (bytes > COPY_BYTES_FREE) {
      const prefersShadow = bytes <= MAX_SHADOW_BYTES && !this.#kernel.isCheapToTrack(endpoint);
      if (!prefersShadow || !this.#kernel.memory.reserve(bytes))
        return this.#preCopyTracked(outline, sending, departure);
      departure.reservedBytes = bytes;
    }
    const shadow = this.#shadows.take(bytes);
    departure.shadow = shadow;
    let rounds = 0;
    for (let last = Number.POSITIVE_INFINITY; rounds < MAX_ROUNDS;) {
      const before = sending.bytes;
      for (const part of this.#kernel.preCopy(endpoint, shadow, rounds === 0)) await sending.part(part);
      await sending.settled();
      rounds++;
      const sent = sending.bytes - before;
      if (sent <= REST_BYTES || sent > last / 2) break;
      last = sent;
    }
    return rounds;
  }

  /** The size of a round is known beforehand here, so one that would gain little is not begun. */
  async #preCopyTracked(outline: ProcessOutline, sending: Sending, departure: Departure): Promise<number> {
    const tracked = await this.#kernel.trackedCopy(outline.endpoint);
    departure.tracked = tracked;
    // A target that has no room has said so by now.
    await sending.settled();
    if (tracked === null) return 0;
    const first = tracked.everything();
    await sending.round(first);
    let rounds = 1;
    for (let last = first.memoryPages * PAGE_BYTES; rounds < MAX_ROUNDS; rounds++) {
      const written = await tracked.writtenBytes();
      if (written <= REST_BYTES || written > last / 2) break;
      await sending.round(tracked.changes());
      last = written;
    }
    return rounds;
  }
}

/** The calls that carry one image to its target, pipelined: what is small costs one round trip. */
class Sending {
  /** As they went over the link. */
  bytes = 0;
  #checksum = 0;
  #inFlight: Promise<unknown>[] = [];
  #bytesInFlight = 0;
  #ownUntil = 0;
  /** The page that the target has asked for last. */
  #wanted: number | null = null;

  constructor(
    private readonly target: RpcPeer,
    private readonly id: number,
    private readonly signal: AbortSignal,
    private readonly compression: CompressionChoice,
  ) {}

  expect(outline: ProcessOutline, method: Method = 'systask.expect'): void {
    void this.#call(method, { id: this.id, ...outline });
  }

  async round({ memoryPages, parts }: Round): Promise<void> {
    this.#call('systask.grown', { id: this.id, memoryPages });
    await this.settled();
    for (const part of parts) await this.part(part);
    await this.settled();
  }

  /**
   * Sends the record, then each part of the memory once: the one that the process waits for, then those behind it, which it
   * may want next.
   * @param written the blocks that the target lacks, if it has the others
   */
  async onDemand(record: Uint8Array, memory: Uint8Array, written?: readonly number[]): Promise<void> {
    const byPart = written && Map.groupBy(written, (block) => Math.floor(block / PART_BLOCKS));
    const isSent = new Uint8Array(Math.ceil(memory.length / PART_BYTES)).fill(byPart ? 1 : 0);
    for (const part of byPart?.keys() ?? []) isSent[part] = 0;
    this.record(record, byPart && [...byPart.keys()]);
    let next = 0;
    for (let left = byPart?.size ?? isSent.length; left > 0; left--) {
      const wanted = Math.floor((this.#wanted ?? 0) / PART_PAGES);
      if (isSent[wanted] === 0) next = wanted;
      while (isSent[next] === 1) next = (next + 1) % isSent.length;
      isSent[next] = 1;
      const piece = memory.subarray(next * PART_BYTES, (next + 1) * PART_BYTES);
      const [part = NO_PART] = byPart
        ? memoryParts(memory, byPart.get(next))
        : memoryParts(piece, nonZeroBlocks(piece), next * PART_BLOCKS);
      await this.#sendPart(part, next * PART_PAGES);
      this.signal.throwIfAborted();
    }
  }

  record(record: Uint8Array, missingParts?: number[]): void {
    this.#ownUntil = 0;
    this.#count(record);
    this.bytes += record.length;
    this.#call('systask.record', { id: this.id, missingParts }, record);
  }

  /** The part's buffer may be used again when this returns. */
  async part(part: Uint8Array): Promise<void> {
    if (part.length > 0) await this.#sendPart(part);
    else await this.#yieldToGuests();
    this.signal.throwIfAborted();
  }

  async #sendPart(part: Uint8Array, firstPage?: number): Promise<void> {
    this.#count(part);
    const packed = part.length > 0 ? this.#pack(part) : null;
    const body = packed ?? part;
    const { length } = body;
    this.bytes += length;
    this.#bytesInFlight += length;
    const sentMs = performance.now();
    void this.#call('systask.part', { id: this.id, isPacked: packed !== null, firstPage }, body).then(
      ({ result }) => {
        this.#wanted = SystaskMethods['systask.part'].result.safeParse(result).data?.wanted ?? null;
        this.#bytesInFlight -= length;
        if (length > 0) this.compression.confirmed(length, sentMs, performance.now());
      },
      () => undefined,
    );
    if (!this.#isFull) await this.#yieldToGuests();
    while (this.#isFull) await this.#inFlight.shift();
  }

  /**
   * What was written leaves, and guests have a turn. The image then has the thread for as long as they had it: with one part
   * for each of their turns, it would crawl.
   */
  async #yieldToGuests(): Promise<void> {
    const began = performance.now();
    if (began < this.#ownUntil) return;
    await new Promise((resolve) => setImmediate(resolve));
    this.#ownUntil = 2 * performance.now() - began;
  }

  get #isFull(): boolean {
    return this.#inFlight.length > MAX_PARTS_IN_FLIGHT || this.#bytesInFlight > MAX_BYTES_IN_FLIGHT;
  }

  /** Null: it goes as it is, which is sooner there. */
  #pack(part: Uint8Array): Uint8Array | null {
    const { isTrialDue, pays } = this.compression;
    if (!pays && !isTrialDue) return null;
    const began = performance.now();
    const packed = packPart(part);
    this.compression.packed(part.length, packed.length, performance.now() - began);
    return pays ? packed : null;
  }

  /** The target has taken all so far. */
  async settled(): Promise<void> {
    await Promise.all(this.#inFlight);
    this.#inFlight = [];
    this.signal.throwIfAborted();
  }

  /** @returns for how many milliseconds the process has computed at the target */
  async end(): Promise<number> {
    const installed = this.#call('systask.install', { id: this.id, checksum: this.#checksum });
    await this.settled();
    return SystaskMethods['systask.install'].result.parse((await installed).result).computedMs;
  }

  #count(bytes: Uint8Array): void {
    this.#checksum = crc32(bytes, this.#checksum);
  }

  #call(method: string, params: object, body?: Uint8Array): ReturnType<RpcPeer['call']> {
    const call = this.target.call(method, params, { timeoutMs: PART_TIMEOUT_MS, signal: this.signal, body });
    // Awaited in order: an early failure must not be an unhandled rejection.
    call.catch(() => undefined);
    this.#inFlight.push(call);
    return call;
  }
}

/** The primary's port to a remote system task. */
export function remoteSystask(control: () => RpcPeer | undefined, nodeName: string): SystaskPort {
  return async (method, params, options = {}) => {
    const rpc = control();
    if (rpc === undefined) {
      throw new DrvsError('ContainerUnreachable', msg`node ${nodeName} of the DRVM is not responding`, {
        hint: 'Check `drvs node list`, or choose another node.',
      });
    }
    const { result } = await rpc.call(method, params, options);
    return SystaskMethods[method].result.parse(result) as never;
  };
}

/** The primary's method for exit reports; its params are an EndedReport. */
export const PM_ENDED = 'pm.ended';

/** A report not yet taken is offered again so often while the link is up. */
const REPORT_AGAIN_MS = 1_000;

/** Exit reports, kept until the primary has acknowledged them. */
export class EndReports {
  readonly #unreported = new Map<number, EndedReport>();
  #timer: NodeJS.Timeout | null = null;
  #isClosed = false;

  constructor(private readonly primary: () => RpcPeer | undefined) {}

  add(endpoint: number, pid: number, ending: Ending, cpuMs: number): void {
    this.#unreported.set(endpoint, { endpoint, pid, ending: { ...ending }, cpuMs });
    void this.#send(endpoint);
  }

  /** Reports that the primary has not taken yet. */
  get size(): number {
    return this.#unreported.size;
  }

  get pending(): Iterable<EndedReport> {
    return this.#unreported.values();
  }

  /** This container has become the primary: what was to be reported is its own to note. */
  takeAll(): EndedReport[] {
    const reports = [...this.#unreported.values()];
    this.#unreported.clear();
    return reports;
  }

  /** The primary is a new one, or has given this container's processes up: it needs no reports of them. */
  clear(): void {
    this.#unreported.clear();
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  async #send(endpoint: number): Promise<void> {
    const report = this.#unreported.get(endpoint);
    if (report === undefined) return;
    try {
      const rpc = this.primary();
      if (rpc === undefined) throw new Error('no link');
      await rpc.call(PM_ENDED, report);
      this.#unreported.delete(endpoint);
    } catch {
      // Unreachable for the moment: the report stays, and goes again.
      if (this.#timer !== null || this.#isClosed) return;
      this.#timer = setTimeout(() => {
        this.#timer = null;
        for (const waiting of this.#unreported.keys()) void this.#send(waiting);
      }, REPORT_AGAIN_MS);
      this.#timer.unref();
    }
  }
}

const NO_BYTES = new Uint8Array(0);
