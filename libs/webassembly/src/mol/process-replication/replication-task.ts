import { DrvsError, msg, type RpcPeer } from '@drvs/contracts';
import type { Endpoint } from '@drvs/drvmm-core';
import { endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import type { PackedLog } from '../../wasm/kernel/input-log.js';
import type { Kernel } from '../../wasm/kernel/kernel.js';
import type { GuestProcess } from '../../wasm/kernel/process.js';
import { BackupStore } from './backup-store.js';
import type { StreamHost } from './backup-stream.js';
import { isAfter } from './call-ledger.js';
import { LogReader } from './log-format.js';
import {
  type Params,
  type ReplicationMethod,
  ReplicationMethods,
  type ReplicationPort,
  type Result,
  type Sleep,
  UNKNOWN_PRIMARY,
} from './protocol.js';
import { type ReplicatedHost, ReplicatedProcess } from './replicated-process.js';

const SUPERSEDED = endingOfSignal(SIGKILL, 'it was recovered on another node');
/** A process whose calls are held is reported so often, until the primary has acted. */
const REPORT_AGAIN_MS = 500;

export interface ReplicationTaskHost extends Pick<StreamHost, 'unsettled' | 'deposit'> {
  readonly index: number;
  readonly kernel: Kernel;
  readonly sleep: Sleep;
  primaryIndex(): number;
  nameOf(index: number): string;
  control(peer: number): RpcPeer | undefined;
  /** For the primary, if that is here: the backup of a process on node `peer` has failed. */
  backupFailed(endpoint: Endpoint, peer: number): void;
}

type Handlers = {
  [M in ReplicationMethod]: (params: Params<M>, body: Uint8Array, peer: number) => unknown;
};

/** Anyone may call these; all others are orders, and a former primary gives none. */
const FROM_ANY_NODE: ReadonlySet<ReplicationMethod> = new Set([
  'replication.program',
  'replication.open',
  'replication.chunk',
  'replication.piece',
  'replication.checkpoint',
  'replication.failed',
]);

/** One container's part in process replication: its own replicated processes, and the backups of others'. */
export class ReplicationTask {
  readonly #host: ReplicationTaskHost;
  readonly #backups: BackupStore;
  readonly #forProcesses: ReplicatedHost;

  constructor(host: ReplicationTaskHost) {
    const { kernel, unsettled, deposit } = host;
    this.#host = host;
    this.#backups = new BackupStore(kernel.memory, kernel.modules);
    this.#forProcesses = {
      kernel,
      unsettled,
      deposit,
      call: this.call,
      backupFailed: (log) => this.#report(log),
    };
  }

  /** For a replicated process that starts or arrives here. */
  logOf(process: GuestProcess, packed?: PackedLog): ReplicatedProcess {
    const log = new ReplicatedProcess(process, this.#forProcesses, packed);
    this.#reportLater(log);
    return log;
  }

  readonly call: ReplicationPort = async (node, method, params, options = {}) => {
    if (node === this.#host.index) {
      // Never within the turn of a guest.
      await Promise.resolve();
      return (await this.#perform(method, params, options.body ?? NO_BYTES, node)) as never;
    }
    const rpc = this.#host.control(node);
    if (rpc === undefined)
      throw new DrvsError('ContainerUnreachable', msg`${this.#host.nameOf(node)} is not responding`);
    const { result } = await rpc.call(method, params, options);
    return ReplicationMethods[method].result.parse(result) as never;
  };

  serve(peer: number, rpc: RpcPeer): void {
    for (const method of Object.keys(ReplicationMethods) as ReplicationMethod[])
      rpc.handle(method, (params, { body }) =>
        this.#perform(method, ReplicationMethods[method].params.parse(params), body, peer),
      );
  }

  peerLost(peer: number): void {
    for (const { log } of this.#host.kernel.all()) (log as ReplicatedProcess | null)?.peerLost(peer);
  }

  /** The primary has given this node up. */
  dropBackups(): void {
    for (const endpoint of this.#backups.endpoints()) this.#backups.drop(endpoint);
  }

  async #perform<M extends ReplicationMethod>(
    method: M,
    params: Params<M>,
    body: Uint8Array,
    peer: number,
  ): Promise<Result<M>> {
    if (!FROM_ANY_NODE.has(method) && peer !== this.#host.primaryIndex())
      throw new DrvsError(UNKNOWN_PRIMARY, msg`${this.#host.nameOf(peer)} is not known here as the primary`);
    return ((await this.#handlers[method](params, body, peer)) ?? {}) as Result<M>;
  }

  readonly #handlers: Handlers = {
    'replication.copy': ({ endpoint, to, isNew }) => this.#resident(endpoint).copy(to, isNew),
    'replication.commit': ({ endpoint, backup }) => this.#resident(endpoint).commit(backup),
    'replication.sync': ({ endpoint }) => this.#resident(endpoint).sync(),
    'replication.signals': ({ endpoint, signals }) => this.#resident(endpoint).takeSignals(signals),
    'replication.discard': ({ endpoint, epoch }) => this.#discard(endpoint as Endpoint, epoch),
    'replication.recover': (params, body) => this.#recover(params, body),
    'replication.expect': ({ endpoint }) => this.#backups.expect(endpoint),
    'replication.drop': ({ endpoint }) => this.#backups.drop(endpoint),
    'replication.list': () => this.#backups.endpoints(),
    'replication.program': async ({ hash }, body) => {
      const { modules } = this.#host.kernel;
      if (body.length > 0) await modules.add(hash, new Uint8Array(body));
      return { has: modules.get(hash) !== undefined };
    },
    'replication.open': (params) => this.#backups.open(params),
    'replication.chunk': (params, body) => this.#backups.chunk(params, body),
    'replication.piece': (params, body) => this.#backups.piece(params, body),
    'replication.checkpoint': (params, body) => this.#backups.checkpoint(params, body),
    'replication.failed': ({ endpoint }, _body, peer) => this.#host.backupFailed(endpoint as Endpoint, peer),
  };

  #resident(endpoint: number): ReplicatedProcess {
    const log = this.#host.kernel.find(endpoint as Endpoint)?.log;
    if (!log)
      throw new DrvsError(
        'NotFound',
        msg`${this.#host.nameOf(this.#host.index)} has no such replicated process`,
      );
    return log as ReplicatedProcess;
  }

  #discard(endpoint: Endpoint, epoch: number): void {
    const { kernel } = this.#host;
    if ((kernel.find(endpoint)?.epoch ?? epoch) < epoch) kernel.discard(endpoint, SUPERSEDED);
  }

  /** Asked again, it waits for the same recovery. */
  #recover(
    { epoch, calls, signals, terms, ...params }: Params<'replication.recover'>,
    entries: Uint8Array,
  ): Promise<void> {
    const endpoint = params.endpoint as Endpoint;
    const { kernel } = this.#host;
    this.#discard(endpoint, epoch);
    if (kernel.has(endpoint)) return this.#resident(endpoint).caughtUp;
    return this.#backups.recover(
      endpoint,
      params.deposit && { chunk: params.deposit, entries },
      ({ record, parts, log, sequence, monotonicMs, ...progress }) => {
        if (calls.forgotten !== null && isAfter(calls.forgotten, sequence))
          throw new DrvsError('StateConflict', 'its backup is out of date');
        const replicated = kernel.restore(record, parts, epoch, monotonicMs).log as ReplicatedProcess;
        replicated.replay({ log: new LogReader(log), latest: calls.latest, signals, terms, ...progress });
        return replicated.caughtUp;
      },
    );
  }

  #report(log: ReplicatedProcess): void {
    if (!log.isHeld) return;
    const { endpoint } = log.process;
    void this.call(this.#host.primaryIndex(), 'replication.failed', { endpoint })
      // No primary at the moment: it is reported again.
      .catch(() => undefined)
      .then(() => this.#reportLater(log));
  }

  #reportLater(log: ReplicatedProcess): void {
    void this.#host.sleep(REPORT_AGAIN_MS).then(() => this.#report(log));
  }
}

const NO_BYTES = new Uint8Array(0);
