import { z } from 'zod';
import type { Endpoint } from '../ipc/endpoint.js';
import { E2BIG, EDEADLK, EINTR, EINVAL, ENOENT, ENOLCK, SUSPENDED } from '../ipc/errors.js';
import { decodeLocks, encodeLocks, MAX_LEADER_VALUE_BYTES, WAITING_OPERATION } from './lock-snapshot.js';
import { GateMode, type GateRequest, LockTable, type Outcome, withoutGrant } from './lock-table.js';
import { CoordinationService } from './service.js';

/** Holds are in the container's memory, about 1 KiB each at most. Who waits already may still get one beyond these. */
export const MAX_HOLDS = 16_384;
export const MAX_HOLDS_PER_PROCESS = 1_024;

/** `type` is the DVOS's number for the call: with the name, it identifies a call that is served again. */
export type LockCall = { readonly type: number; readonly name: string } & (
  | ({ readonly kind: 'acquire'; readonly capacity: number; readonly isTry: boolean } & Omit<
      GateRequest,
      'process'
    >)
  | { readonly kind: 'release' | 'leader' }
  | { readonly kind: 'enter'; readonly parties: number }
  | { readonly kind: 'wait'; readonly lock: string }
  | { readonly kind: 'signal'; readonly isAll: boolean }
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
  /** The table's snapshot, in base64. */
  machine: z.string(),
  /** Endpoint, the snapshot's number of its operation, what it holds, its call. */
  clients: z.array(
    z.tuple([z.int(), z.int().min(0), z.array(z.tuple([z.string(), z.int()])), Call.nullable()]),
  ),
});
export type LocksHandover = z.infer<typeof LocksHandover>;

/** A process that holds or awaits something. */
interface Client {
  readonly endpoint: Endpoint;
  /** Fencing tokens by name. */
  readonly held: Map<string, number>;
  call: z.infer<typeof Call> | null;
}

/**
 * The locks, semaphores, elections, barriers and conditions of a DRVM: their table, their limits, and each process's call.
 *
 * Between two instances the waiting calls stay in the table: serving a call again only collects its outcome.
 */
export class LockService extends CoordinationService<LockCall, LocksHandover> {
  private readonly table: LockTable;
  private readonly clients = new Map<number, Client>();
  readonly #host: LockServiceHost;
  private holds = 0;

  /** @throws CodecGarbage when the handover is damaged */
  constructor(host: LockServiceHost, handover?: LocksHandover, Table = LockTable) {
    super();
    this.#host = host;
    this.table = new Table(
      () => host.now(),
      handover && decodeLocks(Buffer.from(handover.machine, 'base64')),
    );
    for (const [endpoint, , held, call] of handover?.clients ?? []) {
      this.clients.set(endpoint, { endpoint: endpoint as Endpoint, held: new Map(held), call });
      this.holds += held.length;
    }
  }

  handover(): LocksHandover {
    return {
      machine: encodeLocks(this.table.state, this.parties()).toString('base64'),
      clients: [...this.clients].map(([endpoint, { held, call }]) => [
        endpoint,
        WAITING_OPERATION,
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
      const { type, name } = request;
      client.call = { type, name, gate: request.kind === 'wait' ? request.lock : name, outcome: null };
      const outcome = this.#begin(client, request);
      if (outcome.status !== SUSPENDED) this.#settle(client, outcome);
    }
    this.waiting.set(caller, request);
    this.#conclude(client);
    this.#wake();
  }

  interrupt(endpoint: Endpoint): void {
    const client = this.clients.get(endpoint);
    if (client?.call?.outcome !== null) return;
    this.table.withdraw(endpoint, false);
    this.#settle(client, withoutGrant(EINTR));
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

  #begin(client: Client, request: LockCall): Outcome {
    const { endpoint, held } = client;
    const { name } = request;
    switch (request.kind) {
      case 'acquire': {
        const { mode, permits, value, capacity, isTry } = request;
        if (permits <= 0) return withoutGrant(EINVAL);
        if (value.length > MAX_LEADER_VALUE_BYTES) return withoutGrant(E2BIG);
        if (held.has(name)) return withoutGrant(EDEADLK);
        if (held.size >= MAX_HOLDS_PER_PROCESS || this.holds >= MAX_HOLDS) return withoutGrant(ENOLCK);
        return this.table.acquire(name, { process: endpoint, mode, permits, value }, capacity, isTry);
      }
      case 'enter':
        return withoutGrant(this.table.enter(endpoint, name, request.parties));
      case 'signal':
        return withoutGrant(this.table.signal(name, request.isAll));
      case 'wait': {
        const status = this.table.wait(endpoint, name, request.lock);
        if (status === SUSPENDED) this.#drop(client, request.lock);
        return withoutGrant(status);
      }
      default:
        return withoutGrant(this.#release(client, name));
    }
  }

  #settle(client: Client, outcome: Outcome): void {
    const call = client.call!;
    if (outcome.token !== 0) {
      client.held.set(call.gate, outcome.token);
      this.holds++;
    }
    client.call = { ...call, outcome };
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
    const [holder] = this.table.holdersOf(name);
    if (holder?.mode === GateMode.Exclusive)
      this.#host.answer(to, holder.value.length, holder.token, holder.value);
    else this.#host.answer(to, ENOENT, 0);
  }

  /** Replies to the waiters whose turn has come. */
  #wake(): void {
    for (const [process, outcome] of this.table.takeWoken()) {
      const client = this.clients.get(process)!;
      this.#settle(client, outcome);
      this.#conclude(client);
    }
  }

  /** Undoes a call whose reply the client will never see. */
  #abandon(client: Client): void {
    const { call } = client;
    if (call === null) return;
    client.call = null;
    if (call.outcome === null) this.table.withdraw(client.endpoint, false);
    else if (call.outcome.token !== 0) this.#release(client, call.gate);
  }

  #release(client: Client, name: string): number {
    this.#drop(client, name);
    return this.table.release(client.endpoint, name);
  }

  #drop({ held }: Client, name: string): void {
    if (held.delete(name)) this.holds--;
  }

  #open(endpoint: Endpoint): Client {
    const client: Client = { endpoint, held: new Map(), call: null };
    this.clients.set(endpoint, client);
    return client;
  }

  #close({ endpoint, held }: Client): void {
    this.clients.delete(endpoint);
    this.holds -= held.size;
    this.table.withdraw(endpoint, true);
  }
}
