import {
  type Endpoint,
  INTERRUPT_MESSAGE,
  type IpcKernel,
  Message,
  PM,
  SUSPENDED,
  VFS,
} from '@drvs/drvmm-core';
import type { Server } from '../../abi/server.js';
import { FD, VFS_PWRITE, VFS_WRITE, WRITE_IS_BUFFERED } from '../../abi/vfs-calls.js';
import type { Storage } from '../../storage/storage.js';
import type { CallLedger, Deposit, KeptReply } from '../process-replication/call-ledger.js';
import type { AskedEntry, LogEntry } from './log.js';
import { NO_BYTES, type ReplyCache } from './reply-cache.js';

/** Methods of the servers' controls that change nothing. */
const READS: ReadonlySet<string> = new Set([
  'handover',
  'deviceContacts',
  'parties',
  'has',
  'mayFork',
  'usage',
  'isStored',
  'readFile',
  'readWhole',
  'program',
  'programFor',
  'stat',
  'list',
  'entry',
  'names',
  'sync',
  'pids',
  'read',
  'extent',
  'onOutput',
  // Terminals are the primary's own, and so is what asks for a view of /proc.
  'ready',
  'whenAsked',
]);

/** So much data of the requests of one batch is kept without allocating. */
const ARENA_BYTES = 128 * 1024;

interface HeldReply {
  readonly batch: number;
  readonly server: Endpoint;
  readonly caller: Endpoint;
  readonly sequence: number;
  readonly message: Uint8Array;
  readonly data: Uint8Array;
}

export interface RecorderHost {
  readonly ipc: IpcKernel;
  readonly calls: CallLedger;
  /** Of calls that the previous primary has replied to. */
  replies(): ReplyCache;
  /** The numbers of the latest batch, and of the latest that all followers have. */
  sent(): number;
  released(): number;
  /** Some node may still read from its cache what has been overwritten: no reply may leave. */
  isRecalling(): boolean;
  /** As `EarlyWrites.admit`. */
  repliesEarly(caller: Endpoint, fd: number, batch: number): boolean;
  /** Something waits to be sent. */
  flushSoon(): void;
  /** The process table may have changed. */
  rowsChanged(): void;
}

/**
 * What passes between the primary's servers and the world: while there are followers, everything that comes in is written down for
 * them, and no reply goes out before they have what led to it. Nor does any while client caches are being recalled.
 */
export class Recorder {
  readonly #host: RecorderHost;
  #entries: LogEntry[] = [];
  readonly #arena = new Uint8Array(ARENA_BYTES);
  #arenaUsed = 0;
  readonly #reply = new Message();
  #held: HeldReply[] = [];
  #asked: AskedEntry | null = null;
  /** What happens now happens at this time, here and with followers. */
  #instant: number | null = null;
  /** Those whose present call followers were spared: they get its reply instead. */
  readonly #spared = new Set<Endpoint>();
  #isOn = false;

  constructor(host: RecorderHost) {
    this.#host = host;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  set isOn(isOn: boolean) {
    this.#isOn = isOn;
    if (isOn) return;
    this.#entries = [];
    this.#spared.clear();
    this.release(Number.POSITIVE_INFINITY);
  }

  /** Followers replay what happened by the same clock. */
  now(): number {
    return this.#instant ?? Date.now();
  }

  /** They are valid until a server is asked again. */
  takeEntries(): LogEntry[] {
    this.#arenaUsed = 0;
    const entries = this.#entries;
    this.#entries = [];
    return entries;
  }

  /** Gives `server` a message, unless it was already served by a primary that was lost before the reply had arrived. */
  serve(server: Server, message: Message, data: Uint8Array): void {
    const { ipc, calls } = this.#host;
    const replies = this.#host.replies();
    const { endpoint } = server;
    const { source } = message;
    const isReplicated = calls.size > 0 && calls.has(source);
    if (isReplicated && this.#isRepeated(endpoint, message)) return;
    if (replies.size > 0) {
      replies.forget(Date.now());
      const known = replies.find(endpoint, source, ipc.sequenceOf(endpoint, source));
      if (known !== undefined) {
        if (isReplicated) this.#keep(endpoint, source, known.message, known.data);
        this.#send(endpoint, source, known.message, known.data);
        return;
      }
    }
    // What PM does shows in the rows of the primary.
    if (endpoint === PM) this.#host.rowsChanged();
    // Followers know nothing of the call that is interrupted, and could not reply to it alike.
    const isSpared = message.type === INTERRUPT_MESSAGE && this.#spared.has(source);
    if (!this.#isOn || endpoint === PM || isSpared) server.onMessage(message, data);
    else this.#record(server, message, data);
  }

  /** Whether a recovered process repeats a call that its lost copy has made. It then gets the same reply. */
  #isRepeated(server: Endpoint, { source, type }: Message): boolean {
    const sequence = type === INTERRUPT_MESSAGE ? 0 : this.#host.ipc.sequenceOf(server, source);
    const known = sequence === 0 ? null : this.#host.calls.asked(source, server, sequence);
    if (known === null || known === 'pending') return known !== null;
    if (this.#isOn || this.#host.isRecalling()) this.#holdBack({ ...known, caller: source });
    else this.#send(server, source, known.message, known.data);
    return true;
  }

  /** Enters the reply to a replicated process in the ledger, here and with followers. */
  #keep(server: Endpoint, caller: Endpoint, message: Uint8Array, data: Uint8Array): KeptReply | null {
    const kept = this.#host.calls.answered(caller, server, message, data);
    if (kept !== null && this.#isOn) this.#note({ ...kept, kind: 'kept', caller });
    return kept;
  }

  /** Enters inputs of a replicated process in the ledger, here and with followers. */
  deposit(caller: Endpoint, deposit: Deposit): void {
    this.#host.calls.deposit(caller, deposit);
    if (this.#isOn) this.#note({ ...deposit, kind: 'deposit', caller });
  }

  #record(server: Server, message: Message, data: Uint8Array): void {
    const { endpoint } = server;
    const asked: AskedEntry = {
      kind: 'asked',
      server: endpoint,
      at: Date.now(),
      sequence: this.#host.ipc.sequenceOf(endpoint, message.source),
      result: SUSPENDED,
      message: Buffer.from(message.bytes),
      data: this.#copyOf(data),
    };
    this.#note(asked);
    this.#asked = asked;
    try {
      this.#during(asked.at, () => server.onMessage(message, data));
    } finally {
      this.#asked = null;
    }
  }

  /** What is being served is not for followers, which get no more than its reply. */
  spare(): void {
    const asked = this.#asked;
    if (asked === null) return;
    this.#entries = this.#entries.filter((entry) => entry !== asked);
    this.#spared.add(sourceOf(asked));
  }

  cancelled(server: Server, caller: Endpoint): void {
    const { ipc, calls } = this.#host;
    // Its node is lost. The server keeps the call, and so its place in any queue, for the process's next copy.
    const place = calls.has(caller) ? (ipc.locate(caller) ?? ipc.index) : ipc.index;
    if (place !== ipc.index && !ipc.isUp(place) && !ipc.primaryChange.dropPostponed(caller)) {
      calls.orphan(caller);
      return;
    }
    calls.dropped(caller);
    this.#spared.delete(caller);
    const at = Date.now();
    if (this.#isOn && server.endpoint !== PM)
      this.#note({ kind: 'cancelled', server: server.endpoint, at, caller });
    this.#during(at, () => server.onCancelled?.(caller));
  }

  reply(server: Endpoint, caller: Endpoint, message: Message, data: Uint8Array = NO_BYTES): void {
    const { ipc, calls } = this.#host;
    // A recovered process may still be repeating earlier calls than this one.
    const replied = calls.size > 0 ? this.#keep(server, caller, message.bytes, data)?.sequence : undefined;
    if (this.#isOn || this.#host.isRecalling()) this.#hold(server, caller, message, data, replied);
    else if (replied === undefined || replied === ipc.sequenceOf(server, caller))
      ipc.reply(server, caller, message, data);
  }

  #hold(server: Endpoint, caller: Endpoint, message: Message, data: Uint8Array, replied?: number): void {
    const { ipc } = this.#host;
    const asked = this.#asked;
    if (asked !== null && asked.server === server && sourceOf(asked) === caller) {
      asked.result = message.type;
      const fd = wordOf(asked, FD);
      if (
        !this.#host.isRecalling() &&
        isBufferedWrite(asked, message) &&
        this.#host.repliesEarly(caller, fd, this.#host.sent() + 1)
      ) {
        // An earlier attempt at this call, which was postponed.
        if (this.#spared.size > 0) this.#spared.delete(caller);
        ipc.reply(server, caller, message);
        return;
      }
    }
    const sequence = replied ?? ipc.sequenceOf(server, caller);
    const kept = message.bytes.slice();
    const bytes = data.length === 0 ? NO_BYTES : data.slice();
    const isSpared = server !== PM && this.#spared.delete(caller);
    if (this.#isOn && (server === PM || isSpared)) {
      const at = Date.now();
      // Who has been given what was typed must not be given it again.
      if (server === PM || bytes.length > 0) this.#host.rowsChanged();
      this.#note({
        kind: 'answered',
        server,
        at,
        caller,
        sequence,
        message: kept,
        data: bytes,
      });
    }
    this.#holdBack({ server, caller, sequence, message: kept, data: bytes });
  }

  #holdBack({ server, caller, sequence, message, data }: Omit<HeldReply, 'batch'>): void {
    // What led to a reply that comes late (the disk has synced) may be with all followers by now.
    const sent = this.#host.sent();
    const released = this.#host.released();
    const batch = this.#entries.length === 0 ? sent : sent + 1;
    this.#held.push({ batch, server, caller, sequence, message, data });
    if (batch <= released) this.release(released);
  }

  /** All followers have the batches up to this one. */
  release(upTo: number): void {
    if (this.#host.isRecalling()) return;
    const count = this.#held.findIndex(({ batch }) => batch > upTo);
    for (const reply of this.#held.splice(0, count < 0 ? this.#held.length : count)) {
      const { server, caller, sequence, message, data } = reply;
      // Who was interrupted meanwhile may wait for the reply to another call.
      if (this.#host.ipc.sequenceOf(server, caller) === sequence) this.#send(server, caller, message, data);
    }
  }

  #send(server: Endpoint, caller: Endpoint, message: Uint8Array, data: Uint8Array): void {
    this.#reply.bytes.set(message);
    this.#host.ipc.reply(server, caller, this.#reply, data);
  }

  /** A copy for the next batch. */
  #copyOf(data: Uint8Array): Uint8Array {
    const from = this.#arenaUsed;
    if (data.length === 0) return NO_BYTES;
    if (from + data.length > ARENA_BYTES) return data.slice();
    this.#arena.set(data, from);
    this.#arenaUsed += data.length;
    return this.#arena.subarray(from, this.#arenaUsed);
  }

  /** The servers as the primary uses them: what changes them is written down. */
  watch(storage: Storage): Storage {
    return {
      ...storage,
      vfs: this.#watched('vfs', storage.vfs),
      tty: this.#watched('tty', storage.tty),
      ds: this.#watched('ds', storage.ds),
    };
  }

  #watched<Control extends object>(server: 'vfs' | 'tty' | 'ds', control: Control): Control {
    return new Proxy(control, {
      get: (target, name) => {
        const method: unknown = Reflect.get(target, name, target);
        if (typeof method !== 'function' || typeof name !== 'string') return method;
        if (READS.has(name)) return method.bind(target);
        return (...args: unknown[]) => this.#use(server, name, args, () => method.apply(target, args));
      },
    });
  }

  #use(server: 'vfs' | 'tty' | 'ds', method: string, args: unknown[], work: () => unknown): unknown {
    this.#host.calls.controlled(server, method, args);
    if (!this.#isOn) return work();
    const entry: LogEntry = { kind: 'control', server, at: Date.now(), method, args, isDone: false };
    this.#note(entry);
    const result = this.#during(entry.at, work);
    entry.isDone = true;
    return result;
  }

  #during<T>(at: number, work: () => T): T {
    const before = this.#instant;
    this.#instant = at;
    try {
      return work();
    } finally {
      this.#instant = before;
    }
  }

  #note(entry: LogEntry): void {
    this.#entries.push(entry);
    this.#host.flushSoon();
  }
}

const wordOf = ({ message }: AskedEntry, index: number): number => message.readInt32LE(index * 4);
const sourceOf = (asked: AskedEntry): Endpoint => wordOf(asked, 0) as Endpoint;

function isBufferedWrite(asked: AskedEntry, reply: Message): boolean {
  const type = wordOf(asked, 1);
  return (
    asked.server === VFS &&
    (type === VFS_WRITE || type === VFS_PWRITE) &&
    reply.words[WRITE_IS_BUFFERED] === 1
  );
}
