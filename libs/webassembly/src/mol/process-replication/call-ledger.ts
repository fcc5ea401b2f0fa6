import type { Endpoint } from '@drvs/drvmm-core';
import { z } from 'zod';

/** The servers keep so many of the latest replies to each replicated process, and so many bytes of their data. */
export const KEPT_REPLIES = 32;
export const KEPT_BYTES = 256 * 1024;

/** Sequence numbers have 31 bits and wrap around. */
export const isAfter = (sequence: number, other: number): boolean => (sequence - other) << 1 > 0;

export interface KeptReply {
  readonly server: Endpoint;
  readonly sequence: number;
  readonly message: Uint8Array;
  readonly data: Uint8Array;
}

/** Of the process when a chunk or a checkpoint was made. */
export const Progress = z.object({
  sequence: z.int(),
  monotonicMs: z.number(),
  cpuMs: z.number(),
  memoryBytes: z.int().min(0),
});
export type Progress = z.infer<typeof Progress>;

/** The calls of a process that the servers have seen, and those whose replies they no longer have. */
export const CallRange = z.object({ latest: z.int(), forgotten: z.int().nullable() });
export type CallRange = z.infer<typeof CallRange>;

/** The beginning of a chunk of the log, which the ledger keeps for a process on the primary's node (backup-stream.ts). */
export const DepositedChunk = z.object({ ...Progress.shape, stream: z.string(), number: z.int() });
export interface Deposit {
  readonly chunk: z.infer<typeof DepositedChunk>;
  readonly entries: Uint8Array;
}

/** Each reply is server, sequence, message and data; bytes in Base64. */
export const LedgerState = z.array(
  CallRange.extend({
    endpoint: z.int(),
    answers: z.array(z.tuple([z.int(), z.int(), z.string(), z.string()])),
    deposit: z.object({ chunk: DepositedChunk, entries: z.string() }).optional(),
  }),
);
export type LedgerState = z.infer<typeof LedgerState>;

interface Account extends CallRange {
  answers: KeptReply[];
  bytes: number;
  deposit?: Deposit;
  /** The call that a server has taken and not replied to. `isOrphaned`: the copy of the process that made it is lost. */
  pending: { readonly server: Endpoint; readonly sequence: number; isOrphaned: boolean } | null;
}

/**
 * Makes the calls of replicated processes take effect once. A recovered process repeats the calls that its backup had no
 * replies to, under the same sequence numbers: it gets the replies that were given, or waits for the one that is in progress.
 * The primary and its replicas have the same ledger.
 */
export class CallLedger {
  readonly #accounts = new Map<Endpoint, Account>();

  get size(): number {
    return this.#accounts.size;
  }

  has(caller: Endpoint): boolean {
    return this.#accounts.has(caller);
  }

  open(caller: Endpoint): void {
    this.#accounts.set(caller, { latest: 0, forgotten: null, answers: [], bytes: 0, pending: null });
  }

  /** An account lasts from VFS's `setReplicated` to its `detach`, which the primary and its replicas both see. */
  controlled(server: string, method: string, [caller]: readonly unknown[]): void {
    if (server !== 'vfs') return;
    if (method === 'setReplicated') this.open(caller as Endpoint);
    else if (method === 'detach') this.#accounts.delete(caller as Endpoint);
  }

  rangeOf(caller: Endpoint): CallRange | null {
    const account = this.#accounts.get(caller);
    return account === undefined ? null : { latest: account.latest, forgotten: account.forgotten };
  }

  /** @returns the reply that the call has had; `pending`: the server is working on it; null: the server is to have it */
  asked(caller: Endpoint, server: Endpoint, sequence: number): KeptReply | 'pending' | null {
    const account = this.#accounts.get(caller);
    if (account === undefined) return null;
    if (isAfter(sequence, account.latest)) account.latest = sequence;
    else {
      const known = account.answers.find((reply) => reply.sequence === sequence);
      if (known !== undefined) return known;
      if (account.pending?.isOrphaned && account.pending.sequence === sequence) {
        account.pending.isOrphaned = false;
        return 'pending';
      }
    }
    account.pending = { server, sequence, isOrphaned: false };
    return null;
  }

  /** Keeps a copy of a server's reply. @returns null when that is not the reply to a call of a replicated process */
  answered(caller: Endpoint, server: Endpoint, message: Uint8Array, data: Uint8Array): KeptReply | null {
    const account = this.#accounts.get(caller);
    if (account?.pending?.server !== server) return null;
    return this.keep(caller, { server, sequence: account.pending.sequence, message, data });
  }

  /** The same for a reply that the primary has given. */
  keep(caller: Endpoint, { server, sequence, message, data }: KeptReply): KeptReply | null {
    const account = this.#accounts.get(caller);
    if (account === undefined) return null;
    const reply = { server, sequence, message: new Uint8Array(message), data: new Uint8Array(data) };
    if (isAfter(sequence, account.latest)) account.latest = sequence;
    account.pending = null;
    account.answers.push(reply);
    account.bytes += data.length;
    while (account.answers.length > KEPT_REPLIES || account.bytes > KEPT_BYTES) {
      const oldest = account.answers.shift()!;
      account.bytes -= oldest.data.length;
      account.forgotten = oldest.sequence;
    }
    return reply;
  }

  /** Takes the place of the process's former deposit, which its backup has by now or of which this is a longer form. */
  deposit(caller: Endpoint, { chunk, entries }: Deposit): void {
    const account = this.#accounts.get(caller);
    if (account !== undefined) account.deposit = { chunk, entries };
  }

  depositOf(caller: Endpoint): Deposit | undefined {
    return this.#accounts.get(caller)?.deposit;
  }

  /** The copy of the process is lost while a server holds its call: the server goes on with it, for the next copy. */
  orphan(caller: Endpoint): void {
    const pending = this.#accounts.get(caller)?.pending;
    if (pending) pending.isOrphaned = true;
  }

  /** The server has dropped the call without an effect: it is to have it again. */
  dropped(caller: Endpoint): void {
    const account = this.#accounts.get(caller);
    if (account !== undefined) account.pending = null;
  }

  /** New instances of the servers hold no calls. */
  droppedAll(): void {
    for (const account of this.#accounts.values()) account.pending = null;
  }

  pack(): LedgerState {
    return Array.from(this.#accounts, ([endpoint, { latest, forgotten, answers, deposit }]) => ({
      endpoint,
      latest,
      forgotten,
      answers: answers.map(({ server, sequence, message, data }) => [
        server,
        sequence,
        Buffer.from(message).toString('base64'),
        Buffer.from(data).toString('base64'),
      ]),
      deposit: deposit && { ...deposit, entries: Buffer.from(deposit.entries).toString('base64') },
    }));
  }

  restore(state: LedgerState): void {
    this.#accounts.clear();
    for (const { endpoint, latest, forgotten, answers, deposit } of state) {
      this.#accounts.set(endpoint as Endpoint, { latest, forgotten, answers: [], bytes: 0, pending: null });
      if (deposit)
        this.deposit(endpoint as Endpoint, { ...deposit, entries: Buffer.from(deposit.entries, 'base64') });
      for (const [server, sequence, message, data] of answers)
        this.keep(endpoint as Endpoint, {
          server: server as Endpoint,
          sequence,
          message: Buffer.from(message, 'base64'),
          data: Buffer.from(data, 'base64'),
        });
    }
  }
}
