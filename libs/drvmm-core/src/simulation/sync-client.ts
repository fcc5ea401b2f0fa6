import { CodecGarbage } from '../codec/byte-cursor.js';
import type { ReplicaId } from '../consensus/log-entry.js';
import { SlidingMap } from '../consensus/sliding-map.js';
import {
  type Acknowledgement,
  encodeCommand,
  type SessionId,
  type SyncCommand,
  type SyncOperation,
  type SyncResult,
  SyncStatus,
  syncResult,
} from '../sync/sync-operation.js';
import { decodeSyncFrame, encodeSyncFrame, type SyncFrame } from './sync-frame.js';

/**
 * One session's side of synchronization. Sans-I/O: opens the session, keeps it alive, repeats what has no response
 * until it is, at whichever replica leads.
 *
 * How long it waits before it retries follows from how long responses take (RFC 6298, sections 2 and 5; each request
 * has a number of its own, so a response always says how long it took), and doubles each time. It tries another
 * replica only when the one that it asks has said nothing at all meanwhile: a slow leader is not given more to do.
 *
 * What the caller owes: effects carried out, a `tick` at nextDeadlineMs, and that it acts as holder of a lock only
 * while `isAlive(now)`: then, if clocks keep the assumption on their rate, the group cannot have let the session
 * end. Where more is at stake than time, the fencing token of the grant goes with every access.
 */
export type SyncClientEvent =
  | { kind: 'tick' }
  | { kind: 'frame'; frame: Uint8Array }
  | { kind: 'operate'; id: number; operation: SyncOperation };

export type SyncClientEffect =
  | { kind: 'send'; to: ReplicaId; frame: Buffer }
  | { kind: 'opened'; session: SessionId }
  /** Waiting is reported once, if it happens; then the outcome. */
  | { kind: 'result'; id: number; result: SyncResult }
  /** The session is over; what became of operations without a result is not known. A new one is being opened. */
  | { kind: 'lost'; session: SessionId; unknown: number[] };

export interface SyncClientOptions {
  readonly client: number;
  readonly replicas: readonly ReplicaId[];
  readonly leaseMs: number;
  readonly clockDriftMax: number;
  /** It asks again when a response takes this much longer than they do. Default 250. */
  readonly retryMs?: number;
  readonly nowMs: number;
  /** In [0, 1). */
  readonly random: () => number;
}

const RETRY_MS = 250;
/** However slow responses are, it retries after this, or a quarter of the lease. */
const MAX_PATIENCE_MS = 2_000;
/** A grant is pushed; should that get lost, it is asked for. */
const POLL_MS = 1_000;
const PAUSE_MS = 30;
/** Operations in progress at a time. */
export const MAX_CLIENT_CALLS = 64;
/** Operations that are waiting, for a lock, say: beyond it none that may have to wait is taken, but what frees others is. */
export const MAX_CLIENT_WAITS = 192;
/** Operations this far behind the newest are named one by one where results are acknowledged: they hold up nothing. */
const WINDOW = 128;
const MAX_REMEMBERED_REQUESTS = 16;
const MAX_FIRST_REQUEST = 2 ** 50;

type CallEvent = SyncClientEvent & { kind: 'operate' };

/** Something that is asked until there is a response. */
interface Call {
  /** Null: to open the session, or to renew it. */
  readonly event: CallEvent | null;
  /** Of an operation; else 0. */
  readonly sequence: number;
  /** Each time that it is sent it has a new number; a response to any is a response. */
  readonly requests: number[];
  /** Without a response, since it was last sent elsewhere. */
  tries: number;
  dueMs: number;
  isWaiting: boolean;
}

interface Request {
  readonly call: Call;
  readonly sentMs: number;
  /** Where it went, and by which choice. */
  readonly target: number;
  readonly choice: number;
}

export class SyncClient {
  readonly #options: SyncClientOptions;
  readonly #retryMs: number;
  readonly #patienceMs: number;
  #nowMs: number;
  #session: SessionId = 0;
  #target = 0;
  /** Counts the changes of the target. */
  #choice = 0;
  /** When the target last responded since it was chosen. */
  #heardMs = Number.NEGATIVE_INFINITY;
  /** Smoothed response time and its variation; 0 if unknown. */
  #delayMs = 0;
  #variationMs = 0;
  #lastRequest: number;
  #lastSequence = 0;
  /** By sequence, in that order. */
  readonly #operations = new SlidingMap<Call>();
  readonly #requests = new SlidingMap<Request>();
  #waiting = 0;
  /** Opens the session, or renews it. */
  #keeper: Call | null = null;
  #renewDueMs = 0;
  #aliveUntilMs = Number.NEGATIVE_INFINITY;
  /** Nothing is due before. */
  #nextDueMs = Number.NEGATIVE_INFINITY;
  #effects: SyncClientEffect[] = [];

  constructor(options: SyncClientOptions) {
    this.#options = options;
    this.#retryMs = options.retryMs ?? RETRY_MS;
    this.#patienceMs = Math.max(this.#retryMs, Math.min(MAX_PATIENCE_MS, options.leaseMs / 4));
    this.#nowMs = options.nowMs;
    // Late responses to a former incarnation of this client must not be taken for responses to this one.
    this.#lastRequest = Math.floor(options.random() * MAX_FIRST_REQUEST);
  }

  get session(): SessionId {
    return this.#session;
  }

  /** Whether the session certainly goes on. */
  isAlive(nowMs: number): boolean {
    return this.#session !== 0 && nowMs < this.#aliveUntilMs;
  }

  get nextDeadlineMs(): number {
    return Math.max(this.#nextDueMs, this.#nowMs);
  }

  step(event: SyncClientEvent, nowMs: number): SyncClientEffect[] {
    this.#nowMs = nowMs;
    this.#effects = [];
    switch (event.kind) {
      case 'tick':
        break;
      case 'frame':
        this.#receive(event.frame);
        break;
      case 'operate':
        this.#begin(event);
        break;
    }
    if (nowMs >= this.#nextDueMs) this.#sendDue();
    return this.#effects;
  }

  #begin(event: CallEvent): void {
    const inFlight = this.#operations.size - this.#waiting;
    const isTooMuch =
      inFlight >= MAX_CLIENT_CALLS || (this.#waiting >= MAX_CLIENT_WAITS && mayHaveToWait(event));
    if (isTooMuch || this.#session === 0) {
      const status = this.#session === 0 ? SyncStatus.SessionExpired : SyncStatus.LimitReached;
      this.#effects.push({ kind: 'result', id: event.id, result: syncResult(status) });
      return;
    }
    const sequence = ++this.#lastSequence;
    const call = newCall(event, sequence);
    this.#operations.set(sequence, call);
    this.#send(call);
  }

  #sendDue(): void {
    this.#nextDueMs = Number.POSITIVE_INFINITY;
    if (this.#keeper === null && (this.#session === 0 || this.#nowMs >= this.#renewDueMs))
      this.#keeper = newCall(null, 0);
    if (this.#keeper !== null) this.#sendIfDue(this.#keeper);
    else this.#nextDueMs = this.#renewDueMs;
    for (const call of this.#operations.values()) this.#sendIfDue(call);
  }

  #sendIfDue(call: Call): void {
    if (this.#nowMs < call.dueMs) {
      this.#nextDueMs = Math.min(this.#nextDueMs, call.dueMs);
      return;
    }
    const last = this.#requests.get(call.requests.at(-1) ?? 0);
    const isSilent = last !== undefined && last.choice === this.#choice && last.sentMs > this.#heardMs;
    if (isSilent && !call.isWaiting) this.#choose(this.#target + 1);
    this.#send(call);
  }

  #send(call: Call): void {
    const request = ++this.#lastRequest;
    if (call.requests.push(request) > MAX_REMEMBERED_REQUESTS) this.#requests.delete(call.requests.shift()!);
    this.#requests.set(request, { call, sentMs: this.#nowMs, target: this.#target, choice: this.#choice });
    const retryMs = Math.min(this.#patienceMs, this.#timeoutMs * (1 << Math.min(call.tries++, 30)));
    call.dueMs = this.#nowMs + (call.isWaiting ? POLL_MS : retryMs);
    this.#nextDueMs = Math.min(this.#nextDueMs, call.dueMs);
    const { replicas } = this.#options;
    this.#effects.push({ kind: 'send', to: replicas[this.#target]!, frame: this.#frameOf(call, request) });
  }

  get #timeoutMs(): number {
    return this.#delayMs + Math.max(this.#retryMs, 4 * this.#variationMs);
  }

  #choose(target: number): void {
    this.#target = target % this.#options.replicas.length;
    this.#choice++;
    this.#heardMs = Number.NEGATIVE_INFINITY;
  }

  #frameOf({ event, sequence }: Call, request: number): Buffer {
    const { client, leaseMs } = this.#options;
    const session = this.#session;
    let command: SyncCommand;
    if (event !== null) {
      const { operation } = event;
      const { acknowledged, awaited } = this.#acknowledgement();
      command = { kind: 'operate', timeMs: 0, session, sequence, acknowledged, awaited, operation };
    } else if (session === 0) command = { kind: 'open', timeMs: 0, leaseMs };
    else command = { kind: 'renew', timeMs: 0, session, ...this.#acknowledgement() };
    return encodeSyncFrame({ kind: 'command', client, request, command: encodeCommand(command) });
  }

  #acknowledgement(): Acknowledgement {
    const oldest = this.#operations.firstKey ?? this.#lastSequence + 1;
    if (this.#lastSequence - oldest < WINDOW) return { acknowledged: oldest - 1, awaited: [] };
    const acknowledged = this.#lastSequence - WINDOW;
    const awaited: number[] = [];
    for (const sequence of this.#operations.keys()) {
      if (sequence > acknowledged) break;
      awaited.push(sequence);
    }
    return { acknowledged, awaited };
  }

  #receive(bytes: Uint8Array): void {
    let frame: SyncFrame;
    try {
      frame = decodeSyncFrame(bytes);
    } catch (error) {
      if (!(error instanceof CodecGarbage)) throw error;
      return;
    }
    if (frame.kind === 'notice') {
      const call = frame.session === this.#session ? this.#operations.get(frame.sequence) : undefined;
      if (call !== undefined) this.#conclude(call, frame.result);
      return;
    }
    if (frame.kind !== 'answer' && frame.kind !== 'elsewhere') return;
    const request = this.#requests.get(frame.request);
    if (request === undefined) return;
    if (request.choice === this.#choice) this.#heardMs = this.#nowMs;
    if (frame.kind === 'elsewhere') this.#redirect(frame.request, request, frame.leader);
    else this.#receiveResponse(request, frame.result);
  }

  #receiveResponse({ call, sentMs, target, choice }: Request, result: SyncResult): void {
    // It was given up too soon, and nobody better is known.
    if (choice !== this.#choice && this.#heardMs === Number.NEGATIVE_INFINITY) this.#choose(target);
    this.#measure(this.#nowMs - sentMs);
    const { status } = result;
    if (call !== this.#keeper) {
      // Every operation renews the session that it is of.
      if (status !== SyncStatus.SessionExpired && status !== SyncStatus.Malformed) this.#extend(sentMs);
      this.#conclude(call, result);
      return;
    }
    if (status === SyncStatus.SessionExpired) {
      this.#lose();
      return;
    }
    if (status !== SyncStatus.Done) return;
    this.#forget(call);
    this.#keeper = null;
    this.#extend(sentMs);
    this.#nextDueMs = Math.min(this.#nextDueMs, this.#renewDueMs);
    if (this.#session !== 0) return;
    this.#session = result.token;
    this.#lastSequence = 0;
    this.#effects.push({ kind: 'opened', session: this.#session });
  }

  /** RFC 6298, section 2. */
  #measure(delayMs: number): void {
    if (this.#delayMs === 0) {
      this.#delayMs = delayMs;
      this.#variationMs = delayMs / 2;
      return;
    }
    this.#variationMs += (Math.abs(this.#delayMs - delayMs) - this.#variationMs) / 4;
    this.#delayMs += (delayMs - this.#delayMs) / 8;
  }

  #extend(sentMs: number): void {
    const { leaseMs, clockDriftMax } = this.#options;
    const untilMs = sentMs + (leaseMs * (1 - clockDriftMax)) / (1 + clockDriftMax);
    this.#aliveUntilMs = Math.max(this.#aliveUntilMs, untilMs);
    this.#renewDueMs = Math.max(this.#renewDueMs, sentMs + leaseMs / 3);
  }

  #conclude(call: Call, result: SyncResult): void {
    if (result.status === SyncStatus.SessionExpired) {
      this.#lose();
      return;
    }
    const { id } = call.event!;
    if (result.status === SyncStatus.Waiting) {
      if (!call.isWaiting) {
        this.#effects.push({ kind: 'result', id, result });
        this.#waiting++;
      }
      call.isWaiting = true;
      call.dueMs = this.#nowMs + POLL_MS;
      return;
    }
    if (call.isWaiting) this.#waiting--;
    this.#operations.delete(call.sequence);
    this.#forget(call);
    this.#effects.push({ kind: 'result', id, result });
  }

  #forget(call: Call): void {
    for (const request of call.requests) this.#requests.delete(request);
  }

  #lose(): void {
    const session = this.#session;
    const unknown = [...this.#operations.values()].map(({ event }) => event!.id);
    this.#session = 0;
    this.#operations.clear();
    this.#requests.clear();
    this.#waiting = 0;
    this.#keeper = null;
    this.#aliveUntilMs = Number.NEGATIVE_INFINITY;
    this.#renewDueMs = Number.NEGATIVE_INFINITY;
    this.#nextDueMs = this.#nowMs;
    this.#effects.push({ kind: 'lost', session, unknown });
  }

  #redirect(number: number, { call, choice }: Request, leader: ReplicaId): void {
    if (choice === this.#choice) {
      const at = this.#options.replicas.indexOf(leader);
      if (at !== this.#target) this.#choose(at >= 0 ? at : this.#target + 1);
    }
    if (call.requests.at(-1) !== number) return;
    call.tries = 0;
    // Not at once: while an election goes on, everyone says so.
    call.dueMs = this.#nowMs + PAUSE_MS;
    this.#nextDueMs = Math.min(this.#nextDueMs, call.dueMs);
  }
}

const newCall = (event: CallEvent | null, sequence: number): Call => ({
  event,
  sequence,
  requests: [],
  tries: 0,
  dueMs: Number.NEGATIVE_INFINITY,
  isWaiting: false,
});

function mayHaveToWait({ operation }: CallEvent): boolean {
  return (
    operation.kind === 'enter' ||
    operation.kind === 'wait' ||
    (operation.kind === 'acquire' && !operation.isTry)
  );
}
