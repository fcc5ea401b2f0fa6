import {
  EACCES,
  EAGAIN,
  EBADCALL,
  EEXIST,
  EINTR,
  EINVAL,
  DS as ENDPOINT,
  ENOENT,
  ENOSPC,
  type Endpoint,
  ESRCH,
  GroupsHandover,
  INTERRUPT_MESSAGE,
  LocksHandover,
  Message,
  NOTIFY_MESSAGE,
  OK,
} from '@drvs/drvmm-core';
import { z } from 'zod';
import type { Credentials } from '../../abi/credentials.js';
import {
  DS_CHECK,
  DS_DELETE,
  DS_GROUP_LEAVE,
  DS_INITIAL,
  DS_LIST,
  DS_NEW,
  DS_NOHANG,
  DS_PUBLISH,
  DS_RETRIEVE,
  DS_SUBSCRIBE,
  DS_UNLOCK,
} from '../../abi/ds-calls.js';
import { packEach, packOne, type Server, type ServerPort } from '../../abi/server.js';
import { mayUse } from './access.js';
import { Coordination, isCoordinationCall } from './coordination.js';
import { nameOf, textOf } from './names.js';

const MAX_ENTRIES = 4_096;
/** Names and values together: they are in the container's memory. */
const MAX_BYTES = 8 * 1_048_576;
const MAX_SUBSCRIPTIONS = 4_096;
export const MAX_UNDELIVERED_CHANGES = 131_072;
/** A listing has to fit into one reply. */
const MAX_LIST_BYTES = 32_768;

export const DsHandover = z.object({
  /** Name, value (base64), version. */
  entries: z.array(z.tuple([z.string(), z.string(), z.int()])),
  /** The subscriber, its prefix, and the changed names not yet delivered. */
  subscriptions: z.array(z.tuple([z.int(), z.string(), z.array(z.string())])),
  locks: LocksHandover.optional(),
  groups: GroupsHandover.optional(),
});
export type DsHandover = z.infer<typeof DsHandover>;

interface Entry {
  readonly value: Uint8Array;
  readonly version: number;
}

interface Subscription {
  readonly prefix: string;
  /** In the order of their first change since the last delivery. */
  readonly changed: Set<string>;
}

/** DS's interface to the other servers in its container. */
export interface DsControl {
  /** `isDamaged`: what cannot be read is left out: single names, or all locks, or all groups. */
  handover(isDamaged?: boolean): DsHandover;
  /** Endpoints that hold or await a lock, or are in a group; undefined when that cannot be read. */
  parties(service: 'locks' | 'groups'): number[] | undefined;
  /** The process has ended: it subscribes to nothing, holds nothing, and leaves its groups. */
  detach(endpoint: Endpoint): void;
  /** Returns waiting calls to IPC, so that DS owes no reply. Only while servers are paused. */
  putBackWaiting(): void;
}

/**
 * DS, the data store: names with values that programs and servers of a DRVM share, on whichever nodes they are, and word of
 * their changes. As MINIX's, it keeps them while the DRVM runs; what is to outlive it belongs into a file.
 * Calls about locks and process groups go on to the DRVMM's services (`coordination.ts`).
 */
export class DsServer implements Server {
  readonly endpoint = ENDPOINT;
  readonly control: DsControl;
  readonly #port: ServerPort;
  readonly entries = new Map<string, Entry>();
  readonly subscriptions = new Map<Endpoint, Subscription>();
  /** Those who wait for a change, with their requests. */
  readonly waiting = new Map<Endpoint, Message>();
  #bytes = 0;
  readonly #replyMessage = new Message();
  readonly coordination: Coordination;
  readonly #credentialsOf: (endpoint: Endpoint) => Credentials | undefined;

  /** @param credentialsOf undefined unless `detach` is still to come for the process; replicas must get the same results */
  constructor(
    port: ServerPort,
    credentialsOf: (endpoint: Endpoint) => Credentials | undefined,
    handover?: DsHandover,
  ) {
    const coordination = new Coordination(port, handover);
    this.coordination = coordination;
    this.#credentialsOf = credentialsOf;
    this.#port = port;
    for (const [name, value, version] of handover?.entries ?? [])
      this.#put(name, Buffer.from(value, 'base64'), version);
    for (const [endpoint, prefix, changed] of handover?.subscriptions ?? [])
      this.subscriptions.set(endpoint as Endpoint, { prefix, changed: new Set(changed) });
    this.control = {
      handover: (isDamaged = false) => ({
        entries: packTable(this.entries, packEntry, isDamaged),
        subscriptions: packTable(this.subscriptions, packSubscription, isDamaged),
        locks: packOne(() => coordination.locks.handover(), isDamaged),
        groups: packOne(() => coordination.groups.handover(), isDamaged),
      }),
      parties: (service) => packOne(() => coordination[service].parties(), true),
      detach: (endpoint) => {
        coordination.detach(endpoint);
        this.waiting.delete(endpoint);
        this.subscriptions.delete(endpoint);
      },
      putBackWaiting: () => {
        coordination.putBackWaiting();
        for (const [caller, request] of this.waiting) port.putBack(caller, request, NO_BYTES);
        this.waiting.clear();
      },
    };
  }

  onMessage(message: Message, data: Uint8Array): void {
    const { source, type } = message;
    if (type === NOTIFY_MESSAGE) this.#port.notify(source);
    else if (type === INTERRUPT_MESSAGE) {
      if (this.waiting.delete(source)) this.#reply(source, EINTR);
      this.coordination.interrupt(source);
    } else {
      const status = this.#serve(message, data);
      if (status !== null) this.#reply(source, status);
    }
  }

  /** @returns the status of a reply without more; null: it has replied, or will. */
  #serve(message: Message, data: Uint8Array): number | null {
    const { source, type, words } = message;
    // The news of a death may overtake the last call: nobody would release what that takes.
    if (this.#credentialsOf(source) === undefined) return ESRCH;
    switch (type) {
      case DS_PUBLISH:
        return this.#publish(source, words[2]!, words[3]!, data);
      case DS_RETRIEVE:
        return this.#retrieve(source, textOf(data));
      case DS_DELETE:
        return this.#delete(source, textOf(data));
      case DS_SUBSCRIBE:
        return this.#subscribe(source, words[3]!, textOf(data));
      case DS_CHECK:
        return this.#check(message);
      case DS_LIST:
        return this.#list(source, textOf(data.subarray(0, words[2]!)), textOf(data.subarray(words[2]!)));
      default:
        return isCoordinationCall(type) ? this.#pass(message, data) : EBADCALL;
    }
  }

  #pass(message: Message, data: Uint8Array): number | null {
    const name = nameOf(data, message.words[2]!);
    if (name === null) return EINVAL;
    // Who has become another user may still give up what it has.
    const givesUp = message.type === DS_UNLOCK || message.type === DS_GROUP_LEAVE;
    if (!givesUp && !this.#mayUse(message.source, name)) return EACCES;
    return this.coordination.serve(message, data, name) ? null : EINVAL;
  }

  #mayUse(process: Endpoint, name: string): boolean {
    const credentials = this.#credentialsOf(process);
    return credentials !== undefined && mayUse(credentials, name);
  }

  /** Those that the process may see. */
  #namesBelow(process: Endpoint, prefix: string): string[] {
    return [...this.entries.keys()].filter((name) => name.startsWith(prefix) && this.#mayUse(process, name));
  }

  onCancelled(caller: Endpoint): void {
    this.waiting.delete(caller);
    this.coordination.cancel(caller);
  }

  #publish(source: Endpoint, length: number, flags: number, data: Uint8Array): number {
    const name = nameOf(data, length);
    if (name === null) return EINVAL;
    if (!this.#mayUse(source, name)) return EACCES;
    const former = this.entries.get(name);
    if (former !== undefined && flags & DS_NEW) return EEXIST;
    const value = new Uint8Array(data.subarray(length));
    const bytes = this.#bytes - (former?.value.length ?? 0) + value.length;
    if (bytes > MAX_BYTES || (former === undefined && this.entries.size >= MAX_ENTRIES)) return ENOSPC;
    const version = (former?.version ?? 0) + 1;
    this.#put(name, value, version);
    this.#changed(name);
    return version;
  }

  #put(name: string, value: Uint8Array, version: number): void {
    this.#bytes += value.length - (this.entries.get(name)?.value.length ?? -name.length);
    this.entries.set(name, { value, version });
  }

  #retrieve(source: Endpoint, name: string | null): number | null {
    if (name === null) return ENOENT;
    if (!this.#mayUse(source, name)) return EACCES;
    const entry = this.entries.get(name);
    if (entry === undefined) return ENOENT;
    this.#reply(source, entry.value.length, entry.value, entry.version);
    return null;
  }

  #delete(source: Endpoint, name: string | null): number {
    if (name === null) return ENOENT;
    if (!this.#mayUse(source, name)) return EACCES;
    const entry = this.entries.get(name);
    if (entry === undefined) return ENOENT;
    this.#bytes -= entry.value.length + name.length;
    this.entries.delete(name);
    this.#changed(name);
    return OK;
  }

  #subscribe(source: Endpoint, flags: number, prefix: string | null): number {
    if (prefix === null) return EINVAL;
    if (!this.subscriptions.has(source) && this.subscriptions.size >= MAX_SUBSCRIPTIONS) return ENOSPC;
    const changed = new Set(flags & DS_INITIAL ? this.#namesBelow(source, prefix) : []);
    this.subscriptions.set(source, { prefix, changed });
    this.#dropSlowest();
    return OK;
  }

  #check(request: Message): number | null {
    const { source, words } = request;
    const subscription = this.subscriptions.get(source);
    if (subscription === undefined) return EINVAL;
    if (this.#deliver(source, subscription)) return null;
    if (words[3]! & DS_NOHANG) return EAGAIN;
    const kept = new Message();
    kept.copyFrom(request);
    this.waiting.set(source, kept);
    return null;
  }

  /** @returns whether there was a change to deliver. */
  #deliver(to: Endpoint, { changed }: Subscription): boolean {
    const [name] = changed;
    if (name === undefined) return false;
    changed.delete(name);
    const bytes = Buffer.from(name);
    this.#reply(to, bytes.length, bytes);
    return true;
  }

  #changed(name: string): void {
    for (const [endpoint, subscription] of this.subscriptions) {
      if (!name.startsWith(subscription.prefix) || !this.#mayUse(endpoint, name)) continue;
      subscription.changed.add(name);
      // Names that exist are bounded; those that are gone would pile up for who never asks.
      if (subscription.changed.size > MAX_ENTRIES && !this.entries.has(name))
        subscription.changed.delete(name);
      if (this.waiting.delete(endpoint)) this.#deliver(endpoint, subscription);
    }
    this.#dropSlowest();
  }

  /** Beyond MAX_UNDELIVERED_CHANGES, those who are furthest behind lose their subscriptions. */
  #dropSlowest(): void {
    let untold = 0;
    for (const { changed } of this.subscriptions.values()) untold += changed.size;
    if (untold <= MAX_UNDELIVERED_CHANGES) return;
    const slowestFirst = [...this.subscriptions].sort(([, a], [, b]) => b.changed.size - a.changed.size);
    for (const [endpoint, { changed }] of slowestFirst) {
      if (untold <= MAX_UNDELIVERED_CHANGES) return;
      untold -= changed.size;
      this.subscriptions.delete(endpoint);
    }
  }

  #list(source: Endpoint, prefix: string | null, after: string | null): number | null {
    if (prefix === null || after === null) return EINVAL;
    const names = this.#namesBelow(source, prefix)
      .filter((name) => name > after)
      .sort();
    const fitting: string[] = [];
    for (let bytes = 0, i = 0; i < names.length; i++) {
      bytes += Buffer.byteLength(names[i]!) + 1;
      if (bytes > MAX_LIST_BYTES) break;
      fitting.push(`${names[i]}\0`);
    }
    const data = Buffer.from(fitting.join(''));
    this.#reply(source, data.length, data);
    return null;
  }

  #reply(to: Endpoint, type: number, data?: Uint8Array, word = 0): void {
    this.#replyMessage.clear();
    this.#replyMessage.type = type;
    this.#replyMessage.words[2] = word;
    this.#port.reply(to, this.#replyMessage, data);
  }
}

/** As `packEach`; when the table itself is damaged, programs publish and subscribe anew. */
function packTable<Row, Packed>(
  table: Iterable<Row>,
  pack: (row: Row) => Packed,
  isDamaged: boolean,
): Packed[] {
  return packOne(() => packEach(table, pack, isDamaged), isDamaged) ?? [];
}

function packSubscription([endpoint, { prefix, changed }]: [
  Endpoint,
  Subscription,
]): DsHandover['subscriptions'][number] {
  return [endpoint, prefix, [...changed]];
}

function packEntry([name, { value, version }]: [string, Entry]): DsHandover['entries'][number] {
  if (!(value instanceof Uint8Array)) throw new Error(`the value of ${name} is damaged`);
  return [name, Buffer.from(value).toString('base64'), version];
}

const NO_BYTES = new Uint8Array(0);
