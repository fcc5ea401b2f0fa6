import {
  E2BIG,
  EAGAIN,
  EDEADLK,
  EINTR,
  EINVAL,
  ENOENT,
  ENOLCK,
  type Endpoint,
  EPERM,
  GateMode,
  MAX_LEASE_MS,
  Message,
  OK,
  SyncMachine,
  type SyncOperation,
  type SyncResult,
  SyncStatus,
} from '@drvs/drvmm-core';
import { z } from 'zod';
import {
  DS_BARRIER,
  DS_COND_SIGNAL,
  DS_COND_WAIT,
  DS_EXCLUSIVE,
  DS_LEADER,
  DS_NOHANG,
  DS_SEM_ACQUIRE,
  DS_SHARED,
  DS_TOKEN,
  DS_UNLOCK,
} from '../../abi/ds-calls.js';
import type { ServerPort } from '../../abi/server.js';
import { type NamedRequest, NamedService, nameOf } from './request.js';

/** Holds are in the container's memory, about 1 KiB each at most. Who waits already may still get one beyond these. */
export const HOLDS_MOST = 16_384;
export const HOLDS_PER_PROCESS_MOST = 1_024;
/** What a leader says of itself: an address, not a document. */
const VALUE_BYTES_MOST = 256;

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

/** What a guest is told; a refusal that is not named here is EINVAL. */
const STATUSES: Partial<Record<SyncStatus, number>> = {
  [SyncStatus.Granted]: OK,
  [SyncStatus.Busy]: EAGAIN,
  [SyncStatus.NotHeld]: EPERM,
  [SyncStatus.LimitReached]: ENOLCK,
  [SyncStatus.Cancelled]: EINTR,
};

/** Files outlive DS, and so may a token in one: a token is at least the time in µs, which also grows over a restart of the DRVM. */
class ClockedMachine extends SyncMachine {
  constructor(private readonly port: ServerPort) {
    super();
  }

  protected override tokenAfter(lastToken: number): number {
    return Math.max(lastToken + 1, Math.floor(this.port.now() * 1_000));
  }
}

/**
 * Locks, semaphores, elections, barriers and conditions for guests: the monitor's SyncMachine behind calls of DS.
 *
 * A session lasts as long as its process, of whose end PM tells, so the machine's time stands still and no lease runs out.
 *
 * When home moves or DS begins anew, waiting calls are asked again, in any order. Their operations stay in the machine
 * meanwhile: the second asking only collects the outcome.
 */
export class Locks extends NamedService {
  private readonly machine: SyncMachine;
  private readonly clients = new Map<number, Client>();
  readonly #answer = new Message();
  private holds = 0;

  /** @throws CodecGarbage when the handover is damaged */
  constructor(port: ServerPort, handover?: LocksHandover) {
    super(port);
    this.machine = new ClockedMachine(port);
    if (handover === undefined) return;
    this.machine.restore(Buffer.from(handover.machine, 'base64'));
    for (const [endpoint, sequence, held, call] of handover.clients) {
      this.clients.set(endpoint, { endpoint: endpoint as Endpoint, sequence, held: new Map(held), call });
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

  serve(request: NamedRequest): void {
    const { source, type } = request.message;
    if (type === DS_LEADER) {
      this.#tellLeader(source, request.name);
      return;
    }
    const client = this.clients.get(source) ?? this.#open(source);
    if (client.call?.type !== type || client.call.name !== request.name) {
      this.#abandon(client);
      this.#begin(client, request);
    }
    this.waiting.set(source, request);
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

  #begin(client: Client, request: NamedRequest): void {
    const {
      name,
      message: { type },
    } = request;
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
  #operationOf(client: Client, request: NamedRequest): SyncOperation | number {
    const { message, name, value } = request;
    switch (message.type) {
      case DS_UNLOCK:
        return { kind: 'release', name, token: client.held.get(name) ?? 0 };
      case DS_BARRIER:
        return { kind: 'enter', name, parties: message.words[4]! >>> 0 };
      case DS_COND_SIGNAL:
        return { kind: 'signal', name, isAll: message.words[4] !== 0 };
      case DS_COND_WAIT: {
        const lock = nameOf(value);
        return lock === null ? EINVAL : { kind: 'wait', name, lock, token: client.held.get(lock) ?? 0 };
      }
      default:
        return this.#acquisitionOf(client, request);
    }
  }

  #acquisitionOf(
    { held }: Client,
    { message: { type, words }, name, value }: NamedRequest,
  ): SyncOperation | number {
    const mode = modeOf(type, words[3]! & ~DS_NOHANG);
    const [permits, capacity] = mode === GateMode.Permits ? [words[4]!, words[5]!] : [1, 0];
    if (mode === null || permits <= 0) return EINVAL;
    if (value.length > VALUE_BYTES_MOST) return E2BIG;
    if (held.has(name)) return EDEADLK;
    if (held.size >= HOLDS_PER_PROCESS_MOST || this.holds >= HOLDS_MOST) return ENOLCK;
    return { kind: 'acquire', name, mode, permits, capacity, isTry: (words[3]! & DS_NOHANG) !== 0, value };
  }

  /** The client's call has its outcome. `whenDone`: its status if it has succeeded without a grant. */
  #settle(client: Client, { status, token }: SyncResult, whenDone = OK): void {
    const call = client.call!;
    const isGranted = status === SyncStatus.Granted;
    if (isGranted) {
      client.held.set(call.gate, token);
      this.holds++;
    }
    const answer = status === SyncStatus.Done ? whenDone : (STATUSES[status] ?? EINVAL);
    client.call = { ...call, outcome: { status: answer, token: isGranted ? token : 0 } };
  }

  /** Answers the client's call if it has its outcome and has been asked of this instance. */
  #conclude(client: Client): void {
    const { endpoint, call } = client;
    if (!call?.outcome || !this.waiting.delete(endpoint)) return;
    client.call = null;
    if (client.held.size === 0) this.#close(client);
    this.#reply(endpoint, call.outcome.status, call.outcome.token);
  }

  #tellLeader(to: Endpoint, name: string): void {
    const [holder] = this.machine.holdersOf(name);
    if (holder?.mode === GateMode.Exclusive) this.#reply(to, holder.value.length, holder.token, holder.value);
    else this.#reply(to, ENOENT, 0);
  }

  /** Answers those whose turn has come. */
  #wake(): void {
    for (const { session, result } of this.machine.takeNotices()) {
      const client = this.clients.get(session)!;
      this.#settle(client, result);
      this.#conclude(client);
    }
  }

  /** Undoes a call whose answer the client will never see. */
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

  #reply(to: Endpoint, status: number, token: number, data?: Uint8Array): void {
    this.#answer.type = status;
    this.#answer.doubles[DS_TOKEN] = token;
    this.port.reply(to, this.#answer, data);
  }
}

function modeOf(type: number, flags: number): GateMode | null {
  if (type === DS_SEM_ACQUIRE) return flags === 0 ? GateMode.Permits : null;
  if (flags === DS_SHARED) return GateMode.Shared;
  return flags === DS_EXCLUSIVE ? GateMode.Exclusive : null;
}
