import {
  EBADCALL,
  EIO,
  type Endpoint,
  EPERM,
  ESRCH,
  formatEndpoint,
  type IpcKernel,
  Message,
  NONE,
  NOTIFY_MESSAGE,
  OK,
  type Owner,
  RS,
  SERVER_PRIVILEGES,
  statusName,
} from '@drvs/drvmm-core';
import type { Server } from '../../../abi/server.js';
import { ENOTCAPABLE } from '../../../abi/statuses.js';
import { IS_STREAM } from '../../../abi/vfs-calls.js';
import type { ServiceRow } from '../../../storage/vfs/procfs.js';

/** [2] endpoint of a server that is to restart (MINIX's RS_RESTART, with its number). Reply: OK, ESRCH or EPERM. */
const RS_RESTART = 0x702;
/** [2] how many instances the primary's servers are to have. Reply: OK, EINVAL, or ENOSYS without replication. */
const RS_INSTANCES = 0x720;

const FAILURES_WITHIN_MS = 10_000;

export interface Supervision {
  /** A server that has not replied to a notification when the next one is due hangs. */
  readonly beatMs: number;
  /** Servers that fail more often within 10 s cannot be helped by this: the container restarts. */
  readonly failuresMost: number;
}
export const SUPERVISION: Supervision = { beatMs: 1_000, failuresMost: 50 };

export class FailureRate {
  #times: number[] = [];

  constructor(
    private readonly maxFailures: number,
    private readonly withinMs = FAILURES_WITHIN_MS,
  ) {}

  /** One more. @returns whether they are still no more than `most` */
  admits(): boolean {
    const now = performance.now();
    this.#times = [...this.#times.filter((at) => now - at < this.withinMs), now];
    return this.#times.length <= this.maxFailures;
  }

  /** The same, of servers. @throws Error when they are more */
  count(): void {
    if (!this.admits())
      throw new Error(`servers have failed ${this.maxFailures} times within ${this.withinMs / 1_000} s`);
  }
}

/** The last status that MINIX, POSIX or the DVK have a name for lies above this. */
const MIN_STATUS = -1_000;
/** Of VFS alone: a descriptor lacks a right, or is a connection. */
const OF_VFS: ReadonlySet<number> = new Set([ENOTCAPABLE, IS_STREAM]);

export interface RsHost extends Supervision {
  readonly ipc: IpcKernel;
  /** Gives a server a message; what it throws is its failure. */
  serve(server: Server, message: Message, data: Uint8Array): void;
  cancelled(server: Server, caller: Endpoint): void;
  /** The replies that were held back for followers have been sent. */
  released(): Promise<void>;
  /**
   * Has all servers restart, from their logs and from what is sound of their tables, and `runs` each. Servers are paused.
   * @throws when that is not possible
   */
  renew(): Promise<void>;
  /** The primary is moving: servers do not reply, and need not. */
  isPaused(): boolean;
  /** What has happened, for the DRVM's users. */
  report(text: string): void;
  /** Whether the process may do everything. */
  isRoot(endpoint: Endpoint): boolean;
  /** This process must restart. */
  giveUp(reason: string): void;
  setInstances(count: number): number;
}

/** What is kept of a server while its instances come and go. */
interface Service {
  server: Server;
  /** What it is being asked: a server may write to the message itself. */
  readonly request: Message;
  data: Uint8Array;
  /** It has replied to the latest notification. */
  isAlive: boolean;
  /** The call at which it failed last: the same one is not asked a third time. */
  culprit: { readonly caller: Endpoint; readonly sequence: number } | null;
  restarts: number;
  lastFailure: string;
  /** Messages that it was given. */
  asked: number;
}

/** A request that a server had when it failed, to be served by its next instance. */
interface Unreplied {
  readonly server: Endpoint;
  readonly caller: Endpoint;
  readonly message: Message;
  readonly data: Uint8Array;
}

/**
 * RS, the reincarnation server: the servers of this primary run behind it, and restart when one of them
 *
 * - crashes: throws in the middle of a message;
 * - hangs: does not reply to a notification until the next one (one that never gives the thread back is ended with the whole
 *   container by the agent, which hears nothing of it either);
 * - replies with a status that does not exist.
 *
 * Calls without a reply are resent once; a caller that makes a server fail twice gets EIO. Messages wait meanwhile, and programs
 * notice nothing else.
 */
export class ReincarnationServer implements Server {
  readonly endpoint = RS;
  readonly #host: RsHost;
  readonly #services = new Map<Endpoint, Service>();
  #unreplied: Unreplied[] = [];
  readonly #rate: FailureRate;
  #isRenewing = false;
  #timer: NodeJS.Timeout | null = null;

  constructor(host: RsHost) {
    this.#host = host;
    this.#rate = new FailureRate(host.failuresMost);
  }

  /** Binds the server, or puts it in the place of its former instance. */
  run(server: Server): void {
    const { ipc } = this.#host;
    const { endpoint } = server;
    const known = this.#services.get(endpoint);
    if (known !== undefined && ipc.isBound(endpoint)) {
      known.server = server;
      known.isAlive = true;
      return;
    }
    const service: Service = {
      server,
      request: new Message(),
      data: NO_BYTES,
      isAlive: true,
      culprit: null,
      restarts: 0,
      lastFailure: '',
      asked: 0,
    };
    this.#services.set(endpoint, service);
    ipc.bind(endpoint, 'server', this.#ownerOf(service), SERVER_PRIVILEGES);
    this.#timer ??= setInterval(() => this.#beat(), this.#host.beatMs).unref();
  }

  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  rows(): ServiceRow[] {
    return [...this.#services].map(([endpoint, { restarts, lastFailure, asked }]) => ({
      name: formatEndpoint(endpoint),
      endpoint,
      restarts,
      lastFailure,
      asked,
    }));
  }

  #ownerOf(service: Service): Owner {
    return {
      onCancelled: (_self, caller) => {
        if (service.server === this) return;
        try {
          this.#host.cancelled(service.server, caller);
        } catch (error) {
          this.#failed(service, `it crashed: ${reasonOf(error)}`);
        }
      },
      onMessage: (_self, message, data) => {
        const { source, type } = message;
        service.request.copyFrom(message);
        service.data = data;
        service.asked++;
        try {
          // What RS and its servers say to each other is of this container alone: no follower hears it.
          if (service.server === this || (type === NOTIFY_MESSAGE && source === RS))
            service.server.onMessage(message, data);
          else this.#host.serve(service.server, message, data);
        } catch (error) {
          this.crashed(service.server.endpoint, `call ${type}`, error, source);
        }
      },
    };
  }

  /** A server has thrown `error` at some `work`, which `caller` may have asked for. */
  crashed(server: Endpoint, work: string, error: unknown, caller?: Endpoint): void {
    console.error(`${formatEndpoint(server)} crashed at ${work}:`, error);
    this.#failed(this.#services.get(server)!, `it crashed at ${work}: ${reasonOf(error)}`, caller);
  }

  /** Whether a server may send this reply. If not, its next instance serves the caller. */
  accepts(endpoint: Endpoint, caller: Endpoint, { type }: Message, data: unknown): boolean {
    const isStatus =
      type >= OK || OF_VFS.has(type) || (type > MIN_STATUS && statusName(type) !== String(type));
    if (isStatus && (data === undefined || data instanceof Uint8Array)) return true;
    const service = this.#services.get(endpoint);
    if (service === undefined) return true;
    this.#failed(
      service,
      `it returned an invalid reply: ${isStatus ? 'data that is not a byte array' : type}`,
      caller,
    );
    return false;
  }

  /** From servers: that they are alive. From programs: that a server is to restart. */
  onMessage(message: Message): void {
    const { source, type, words } = message;
    if (type === NOTIFY_MESSAGE) {
      const service = this.#services.get(source);
      if (service !== undefined) service.isAlive = true;
      return;
    }
    const reply = new Message();
    if (!this.#host.isRoot(source)) {
      reply.type = EPERM;
      this.#host.ipc.reply(RS, source, reply);
      return;
    }
    if (type === RS_INSTANCES) {
      reply.type = this.#host.setInstances(words[2]!);
      this.#host.ipc.reply(RS, source, reply);
      return;
    }
    const wanted = this.#services.get(words[2] as Endpoint);
    // SCHED and INET are listed without an endpoint.
    const isBarred = words[2] === NONE || wanted?.server === this;
    const status = type !== RS_RESTART ? EBADCALL : isBarred ? EPERM : wanted === undefined ? ESRCH : OK;
    reply.type = status;
    this.#host.ipc.reply(RS, source, reply);
    if (status === OK) this.#failed(wanted!, 'a restart was requested');
  }

  #beat(): void {
    const isPaused = this.#isRenewing || this.#host.isPaused();
    for (const [endpoint, service] of this.#services) {
      if (endpoint === RS) continue;
      if (!service.isAlive && !isPaused) {
        this.#failed(service, 'it did not respond');
        return;
      }
      service.isAlive = isPaused;
      if (!isPaused) this.#host.ipc.notify(RS, endpoint);
    }
  }

  /** @returns whether it has failed at this call before */
  #blame(service: Service, caller: Endpoint): boolean {
    const sequence = this.#host.ipc.sequenceOf(service.server.endpoint, caller);
    const { culprit } = service;
    service.culprit = { caller, sequence };
    return culprit !== null && culprit.caller === caller && culprit.sequence === sequence;
  }

  /** `caller`: at whose request. */
  #failed(service: Service, reason: string, caller?: Endpoint): void {
    const { ipc } = this.#host;
    const { request, data } = service;
    const server = service.server.endpoint;
    if (caller !== undefined) {
      const message = new Message();
      if (this.#blame(service, caller)) {
        message.type = EIO;
        ipc.reply(server, caller, message);
      } else if (request.source === caller) {
        message.copyFrom(request);
        this.#unreplied.push({ server, caller, message, data: data.slice() });
      }
    }
    service.restarts++;
    service.lastFailure = reason;
    if (this.#isRenewing) return;
    this.#isRenewing = true;
    ipc.primaryChange.pauseServers();
    // Not within the call at which it failed.
    setImmediate(() => void this.#renew(`${formatEndpoint(server)} was restarted: ${reason}`));
  }

  async #renew(text: string): Promise<void> {
    const { ipc, released, renew, report, giveUp } = this.#host;
    try {
      this.#rate.count();
      await released();
      for (const { server, caller, message, data } of this.#unreplied)
        ipc.primaryChange.putBack(server, caller, message, data);
      this.#unreplied = [];
      await renew();
      report(text);
    } catch (error) {
      giveUp(`${text}; the restart failed: ${reasonOf(error)}`);
    } finally {
      this.#isRenewing = false;
    }
  }

  /** Calls that were taken and will get no reply are resent. */
  recall(): void {
    for (const endpoint of this.#services.keys()) this.#host.ipc.primaryChange.recall(endpoint);
  }
}

const NO_BYTES = new Uint8Array(0);

export const reasonOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
