import { z } from 'zod';
import type { Endpoint } from '../ipc/endpoint.js';
import { E2BIG, EAGAIN, EDEADLK, EINTR, EINVAL, ENOENT, ENOLCK, EPERM, OK } from '../ipc/errors.js';
import { SyncMachine } from '../sync/sync-machine.js';
import {
  GateMode,
  MAX_LEASE_MS,
  type SyncOperation,
  type SyncResult,
  SyncStatus,
} from '../sync/sync-operation.js';
import { CoordinationService } from './service.js';

/** Holds are in the container's memory, about 1 KiB each at most. Who waits already may still get one beyond these. */
export const MAX_HOLDS = 16_384;
export const MAX_HOLDS_PER_PROCESS = 1_024;
/** What a leader says of itself: an address, not a document. */
const MAX_LEADER_VALUE_BYTES = 256;

/**
 * The machine's operations without their tokens, which the service keeps. `type` is the DVOS's number for the call:
 * with the name, it identifies a call that is served again.
 */
export type LockCall = { readonly type: number } & (
  | Extract<SyncOperation, { kind: 'acquire' | 'enter' | 'signal' }>
  | { readonly kind: 'release' | 'leader'; readonly name: string }
  | { readonly kind: 'wait'; readonly name: string; readonly lock: string }
);

export interface LockServiceHost {
  /**
   * Must not call the service.
   * @param status an error, OK, 1 for the last at a barrier, the number that a signal woke, or the length of a leader's `value`
   * @param token of the grant or the leader, else 0
   */
  answer(to: Endpoint, status: number, token: number, value?: Uint8Array): void;
  /** Milliseconds since 1970; the same at every replica. */
  now(): number;
}

/** The call that a process is in. It outlives this instance, so that the caller keeps its place in the queue. */
const Call = z.object({
  type: z.int(),
  name: z.string(),
  /** The lock or semaphore that a grant is of. */
  gate: z.string(),
  /** Null while it waits. */
  outcome: z.object({ status: z.int(), token: z.int() }).nullable(),
});

export const LocksHandover = z.object({
  /** The machine's snapshot, in base64. */
  machine: z.string(),
  /** Endpoint, sequence, what it holds, its call. */
  clients: z.array(
    z.tuple([z.int(), z.int().min(0), z.array(z.tuple([z.string(), z.int()])), Call.nullable()]),
  ),
});
export type LocksHandover = z.infer<typeof LocksHandover>;

/** A process that holds or awaits something. Its endpoint names its session in the machine. */
interface Client {
  readonly endpoint: Endpoint;
  /** Of its latest operation. */
  sequence: number;
  /** Fencing tokens by name. */
  readonly held: Map<string, number>;
  call: z.infer<typeof Call> | null;
}

/** The status that a guest gets; a refusal that is not named here is EINVAL. */
const STATUSES: Partial<Record<SyncStatus, number>> = {
  [SyncStatus.Granted]: OK,
  [SyncStatus.Busy]: EAGAIN,
  [SyncStatus.NotHeld]: EPERM,
  [SyncStatus.LimitReached]: ENOLCK,
  [SyncStatus.Cancelled]: EINTR,
};

/** A token in a file outlives the service. So a token is at least the time in µs, which also grows across a restart of the DRVM. */
class ClockedMachine extends SyncMachine {
  constructor(private readonly host: LockServiceHost) {
    super();
  }

  protected override tokenAfter(lastToken: number): number {
    return Math.max(lastToken + 1, Math.floor(this.host.now() * 1_000));
  }
}

/**
 * The locks, semaphores, elections, barriers and conditions of a DRVM: SyncMachine with a session for each process.
 *
 * A session lasts as long as its process, so the machine's time stands still and no lease runs out.
 *
 * Between two instances the operations of waiting calls stay in the machine: serving a call again only collects its outcome.
 */
export class LockService extends CoordinationService<LockCall, LocksHandover> {
  private readonly machine: SyncMachine;
  private readonly clients = new Map<number, Client>();
  readonly #host: LockServiceHost;
  private holds = 0;

  /** @throws CodecGarbage when the handover is damaged */
  constructor(host: LockServiceHost, handover?: LocksHandover) {
    super();
    this.#host = host;
    this.machine = new ClockedMachine(host);
    if (handover === undefined) return;
    this.machine.restore(Buffer.from(handover.machine, 'base64'));
    for (const [endpoint, sequence, held, call] of handover.clients) {
      this.clients.set(endpoint, {
        endpoint: endpoint as Endpoint,
        sequence,
        held: new Map(held),
        call,
      });
      this.holds += held.length;
    }
  }

  handover(): LocksHandover {
    return {
      machine: Buffer.from(this.machine.snapshot()).toString('base64'),
      clients: [...this.clients].map(([endpoint, { sequence, held, call }]) => [
        endpoint,
        sequence,
        [...held],
        call,
      ]),
    };
  }

  parties(): number[] {
    return [...this.clients.keys()];
  }

  serve(caller: Endpoint, request: LockCall): void {
    if (request.kind === 'leader') {
      this.#replyWithLeader(caller, request.name);
      return;
    }
    const client = this.clients.get(caller) ?? this.#open(caller);
    if (client.call?.type !== request.type || client.call.name !== request.name) {
      this.#abandon(client);
      this.#begin(client, request);
    }
    this.waiting.set(caller, request);
    this.#conclude(client);
    this.#wake();
  }

  interrupt(endpoint: Endpoint): void {
    const client = this.clients.get(endpoint);
    if (client?.call?.outcome !== null) return;
    this.#settle(client, this.#operate(client, { kind: 'cancel', target: client.sequence }));
    this.#conclude(client);
    this.#wake();
  }

  override cancel(endpoint: Endpoint): void {
    super.cancel(endpoint);
    const client = this.clients.get(endpoint);
    if (client === undefined) return;
    this.#abandon(client);
    this.#wake();
  }

  detach(endpoint: Endpoint): void {
    const client = this.clients.get(endpoint);
    if (client === undefined) return;
    this.waiting.delete(endpoint);
    this.#close(client);
    this.#wake();
  }

  #begin(client: Client, request: LockCall): void {
    const { type, name } = request;
    const call = { type, name, gate: name, outcome: null };
    const operation = this.#operationOf(client, request);
    if (typeof operation === 'number') {
      client.call = { ...call, outcome: { status: operation, token: 0 } };
      return;
    }
    const result = this.#operate(client, operation);
    if (operation.kind === 'wait') call.gate = operation.lock;
    const isWaiting = result.status === SyncStatus.Waiting;
    if (operation.kind === 'release' || (operation.kind === 'wait' && isWaiting))
      this.#drop(client, call.gate);
    client.call = call;
    // A signal's result has the number of those woken in the place of a token.
    if (!isWaiting) this.#settle(client, result, operation.kind === 'enter' ? 1 : result.token);
  }

  /** @returns what the machine is to do, or the status that refuses the request */
  #operationOf({ held }: Client, request: LockCall): SyncOperation | number {
    const { name } = request;
    switch (request.kind) {
      case 'acquire':
        if (request.permits <= 0) return EINVAL;
        if (request.value.length > MAX_LEADER_VALUE_BYTES) return E2BIG;
        if (held.has(name)) return EDEADLK;
        return held.size >= MAX_HOLDS_PER_PROCESS || this.holds >= MAX_HOLDS ? ENOLCK : request;
      case 'enter':
      case 'signal':
        return request;
      case 'wait':
        return { kind: 'wait', name, lock: request.lock, token: held.get(request.lock) ?? 0 };
      default:
        return { kind: 'release', name, token: held.get(name) ?? 0 };
    }
  }

  /** The client's call has its outcome. `whenDone`: its status if it has succeeded without a grant. */
  #settle(client: Client, { status, token }: SyncResult, whenDone = OK): void {
    const call = client.call!;
    const isGranted = status === SyncStatus.Granted;
    if (isGranted) {
      client.held.set(call.gate, token);
      this.holds++;
    }
    const response = status === SyncStatus.Done ? whenDone : (STATUSES[status] ?? EINVAL);
    client.call = { ...call, outcome: { status: response, token: isGranted ? token : 0 } };
  }

  /** Replies to the client's call once it has an outcome and has been made to this instance. */
  #conclude(client: Client): void {
    const { endpoint, call } = client;
    if (!call?.outcome || !this.waiting.delete(endpoint)) return;
    client.call = null;
    if (client.held.size === 0) this.#close(client);
    this.#host.answer(endpoint, call.outcome.status, call.outcome.token);
  }

  #replyWithLeader(to: Endpoint, name: string): void {
    const [holder] = this.machine.holdersOf(name);
    if (holder?.mode === GateMode.Exclusive)
      this.#host.answer(to, holder.value.length, holder.token, holder.value);
    else this.#host.answer(to, ENOENT, 0);
  }

  /** Replies to the waiters whose turn has come. */
  #wake(): void {
    for (const { session, result } of this.machine.takeNotices()) {
      const client = this.clients.get(session)!;
      this.#settle(client, result);
      this.#conclude(client);
    }
  }

  /** Undoes a call whose reply the client will never see. */
  #abandon(client: Client): void {
    const { call } = client;
    if (call === null) return;
    client.call = null;
    if (call.outcome === null) this.#operate(client, { kind: 'cancel', target: client.sequence });
    else if (call.outcome.token !== 0) {
      this.#operate(client, { kind: 'release', name: call.gate, token: call.outcome.token });
      this.#drop(client, call.gate);
    }
  }

  #drop({ held }: Client, name: string): void {
    if (held.delete(name)) this.holds--;
  }

  #operate(client: Client, operation: SyncOperation): SyncResult {
    const sequence = ++client.sequence;
    // The result before this one is kept: a cancel asks for it.
    const acknowledged = Math.max(0, sequence - 2);
    const session = client.endpoint;
    return this.machine.perform(
      { kind: 'operate', timeMs: 0, session, sequence, acknowledged, awaited: [], operation },
      0,
    );
  }

  #open(endpoint: Endpoint): Client {
    this.machine.perform({ kind: 'open', timeMs: 0, leaseMs: MAX_LEASE_MS }, endpoint);
    const client: Client = { endpoint, sequence: 0, held: new Map(), call: null };
    this.clients.set(endpoint, client);
    return client;
  }

  #close({ endpoint, held }: Client): void {
    this.clients.delete(endpoint);
    this.holds -= held.size;
    this.machine.perform({ kind: 'close', timeMs: 0, session: endpoint }, 0);
  }
}
