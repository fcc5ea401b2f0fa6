import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import {
  AGENT_VERSION_HEADER,
  AgentEvents,
  CONFIRM_EVENTS,
  type ContainerMethod,
  type ContainerState,
  DrvsError,
  ERROR_CODES,
  FIRST_RELEASE,
  HEARTBEAT_MS,
  type Heartbeat,
  isVersion,
  MAX_FRAME_BYTES,
  msg,
  NODE_DOWN_AFTER_MS,
  type RpcCallOptions,
  RpcPeer,
} from '@drvs/contracts';
import { Deadline, SerialQueue } from '@drvs/drvmm-core/async';
import {
  type BeforeApplicationShutdown,
  Inject,
  Injectable,
  Logger,
  type OnApplicationBootstrap,
} from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import type { FastifyInstance } from 'fastify';
import { type WebSocket, WebSocketServer } from 'ws';
import type { z } from 'zod';
import {
  AgentLink,
  type ContainerParams,
  type ContainerResult,
  type Reply,
} from '../../cluster/agents/agent-link.js';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { versionRefusal } from '../../cluster/agents/agent-version.js';
import { BurnIn } from '../../cluster/agents/burn-in.js';
import { ClusterMembers, WELCOME_EVERY_MS } from '../../cluster/agents/cluster-members.js';
import { ClusterRoster } from '../../cluster/agents/cluster-roster.js';
import { Heartbeats } from '../../cluster/agents/heartbeats.js';
import { refuseUpgrade, routeUpgrades, type UpgradeHandler } from '../../cluster/agents/upgrade-router.js';
import { websocketPipe } from '../../cluster/agents/websocket-pipe.js';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import { sha256 } from '../../platform/access/secrets.js';
import { ApiProcesses } from '../../platform/api-processes/api-processes.js';
import { JobsService } from '../../platform/background-jobs/jobs.service.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import { isDatabaseAway } from '../../platform/database/sql-state.js';
import { toProblem } from '../../platform/http/problem.filter.js';
import { isId } from '../../platform/http/reference.js';
import { AgentJobProcessor } from './agent-jobs.js';
import { NodeLiveness } from './node-liveness.js';
import { NodeReports } from './node-reports.js';
import { Reconciliation } from './reconciliation.js';

/** Asked for most calls to a container. */
const NODE_OF_SLICE = {
  name: 'node-of-slice',
  text: 'SELECT n.id, n.name FROM slice s JOIN node n ON n.id = s.node_id WHERE s.drvm_id = $1 AND s.slice_index = $2',
};
const NODE_OF_PRIMARY = {
  name: 'node-of-primary',
  text: `SELECT n.id, n.name FROM drvm d JOIN slice s ON s.drvm_id = d.id AND s.slice_index = d.home_index
    JOIN node n ON n.id = s.node_id WHERE d.id = $1`,
};
export const CHANNEL_PATH = '/agent/v1/channel';
/** A connection over which nothing came for this long is dead, whatever TCP says. */
const SILENT_FOR_MS = 2 * NODE_DOWN_AFTER_MS;
/** Less than an agent waits for the response to its handshake. */
const AWAIT_DATABASE_MS = 12_000;
/** A heartbeat can be stuck behind a large transfer. When it is this late, any bytes from the agent count as one. */
const HEARTBEAT_LATE_MS = 2 * HEARTBEAT_MS;

/** Takes the agents' channels, and calls agents and their containers over them. */
@Injectable()
export class AgentsService implements OnApplicationBootstrap, BeforeApplicationShutdown {
  readonly #logger = new Logger('Agents');
  readonly #server = new WebSocketServer({
    noServer: true,
    maxPayload: MAX_FRAME_BYTES,
    perMessageDeflate: false,
  });
  readonly #claimed = new Map<string, UpgradeHandler>();
  readonly #work = new Set<Promise<void>>();
  #closing = false;

  constructor(
    private readonly adapter: HttpAdapterHost,
    private readonly database: Database,
    private readonly jobs: JobsService,
    private readonly links: AgentLinks,
    private readonly processor: AgentJobProcessor,
    private readonly liveness: NodeLiveness,
    private readonly reports: NodeReports,
    private readonly reconciliation: Reconciliation,
    private readonly heartbeats: Heartbeats,
    private readonly burnIn: BurnIn,
    private readonly members: ClusterMembers,
    private readonly roster: ClusterRoster,
    private readonly processes: ApiProcesses,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  onApplicationBootstrap(): void {
    const fastify = this.adapter.httpAdapter.getInstance<FastifyInstance>();
    fastify.addHook('onReady', async () => {
      this.claimUpgrades(CHANNEL_PATH, (...upgrade) => this.#supervise(this.#open(...upgrade)));
      routeUpgrades(fastify.server, this.#claimed);
    });
  }

  /** WebSockets that are opened at this path are `handler`'s. */
  claimUpgrades(path: string, handler: UpgradeHandler): void {
    this.#claimed.set(path, handler);
  }

  async beforeApplicationShutdown(): Promise<void> {
    this.#closing = true;
    for (const link of this.links.all()) link.peer.close('the API is going down');
    await Promise.all(this.#work);
    this.#server.close();
  }

  /**
   * Calls the container of a DRVM's slice.
   *
   * @throws DrvsError NotFound when the DRVM has no such slice, NodeUnreachable, ContainerUnreachable, or what the
   * container responded
   */
  async containerCall<M extends ContainerMethod>(
    drvmId: string,
    index: number | 'primary',
    method: M,
    params: ContainerParams<M>,
    options: RpcCallOptions = {},
  ): Promise<Reply<ContainerResult<M>>> {
    return this.links.callContainer(await this.nodeOf(drvmId, index), drvmId, method, params, options);
  }

  /** @throws DrvsError NotFound */
  async nodeOf(drvmId: string, index: number | 'primary'): Promise<{ id: string; name: string }> {
    const [query, values] =
      index === 'primary' ? [NODE_OF_PRIMARY, [drvmId]] : [NODE_OF_SLICE, [drvmId, index]];
    const [node] = await this.database.readSystem<{ id: string; name: string }>(query, values);
    if (!node && index === 'primary') throw new DrvsError('NotFound', 'The DRVM no longer exists');
    if (!node) throw new DrvsError('NotFound', msg`The DRVM has no container ${index}`);
    return node;
  }

  async #open(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const node = await this.#admitAfterOutage(request).catch((error: unknown) => DrvsError.from(error));
    if (node instanceof DrvsError || this.#closing) {
      const error =
        node instanceof DrvsError ? node : new DrvsError('NodeUnreachable', 'The API is going down');
      const { status, title } = ERROR_CODES[error.code];
      refuseUpgrade(socket, status, title, JSON.stringify(toProblem(error)));
      return;
    }
    this.#server.handleUpgrade(request, socket, head, (websocket) =>
      this.#connected(node, websocket, socket),
    );
  }

  /** An agent that is refused backs off, and would return up to ten seconds after the database. */
  async #admitAfterOutage(request: IncomingMessage): Promise<{ id: string; name: string }> {
    const deadline = new Deadline(AWAIT_DATABASE_MS);
    try {
      return await this.#admit(request);
    } catch (error) {
      while (isDatabaseAway(error) && !deadline.hasPassed && !this.#closing)
        if (await this.database.responds()) return this.#admit(request);
      throw error;
    }
  }

  /** @throws DrvsError for an unknown credential, or an agent of a release that the API does not work with */
  async #admit(request: IncomingMessage): Promise<{ id: string; name: string }> {
    const node = await this.#nodeOf(request);
    const version = String(request.headers[AGENT_VERSION_HEADER] ?? FIRST_RELEASE);
    if (!isVersion(version)) throw new DrvsError('InvalidInput', "the agent's version is malformed");
    const refusal = versionRefusal(node.name, version, this.config.version);
    if (refusal === null) return node;
    await this.reports.refused(node, version, refusal);
    throw refusal;
  }

  async #nodeOf(request: IncomingMessage): Promise<{ id: string; name: string }> {
    const credential = /^Bearer +(\S+)$/i.exec(request.headers.authorization ?? '')?.[1] ?? '';
    const node = await this.database.unrestricted.node.findUnique({
      where: { credentialHash: sha256(credential) },
      select: { id: true, name: true },
    });
    if (node) return node;
    throw new DrvsError('NotAuthenticated', 'The credential does not belong to any node', {
      hint: 'The node was removed, or enrolled again elsewhere. Enrol it with a new token (`drvs node enroll-token`).',
    });
  }

  #connected(node: { id: string; name: string }, websocket: WebSocket, socket: Duplex): void {
    const peer = new RpcPeer(websocketPipe(websocket), `the agent of ${node.name}`);
    const link: AgentLink = new AgentLink(node.id, node.name, peer, async (drvmId) => {
      await this.reconciliation.untilReviewed(link);
      await requireNotQuarantined(this.database.unrestricted, drvmId, node.id);
    });
    const renewal = setInterval(() => this.#supervise(this.members.welcome(link)), WELCOME_EVERY_MS).unref();
    const silence = setTimeout(() => {
      peer.close('no heartbeat came');
      websocket.terminate();
    }, SILENT_FOR_MS);
    socket.on('data', () => silence.refresh());
    this.#onHeartbeats(link, socket);
    this.#onEvent(link, 'inventory', (inventory) => this.reports.inventory(node.id, node.name, inventory));
    const events = this.#onEvent(link, 'container.event', (event) =>
      this.reports.containerEvent(node.id, event),
    );
    peer.handle(CONFIRM_EVENTS, () => events.run(async () => ({})));
    this.links.add(link);
    this.#supervise(this.processes.hold(node.id));
    this.jobs.nodes.serve(node.id, (name, data, signal) =>
      this.processor.perform(node.id, name, data, signal),
    );
    peer.onClosed((reason) => {
      clearTimeout(silence);
      clearInterval(renewal);
      if (!this.links.remove(link)) return;
      this.#logger.log(`${node.name} is disconnected: ${reason}`);
      this.#supervise(this.processes.letGo(node.id));
      this.#supervise(this.jobs.nodes.stopServing(node.id));
    });
    this.#logger.log(`${node.name} is connected`);
    this.#supervise(this.#greet(link));
  }

  /** A heartbeat is a sign of life, then a report, then an occasion to reconcile. No stage waits for a later one. */
  #onHeartbeats(link: AgentLink, socket: Duplex): void {
    const { nodeId, peer } = link;
    const connectedAt = performance.now();
    let aliveAt = connectedAt;
    let isReconciling = false;
    const recordAlive = async (used?: Heartbeat['used']): Promise<void> => {
      aliveAt = performance.now();
      if (!(await this.liveness.record(nodeId, used))) peer.close('the node was removed');
    };
    const reconcile = async (containers: readonly ContainerState[]): Promise<void> => {
      isReconciling = true;
      try {
        await this.reconciliation.compare(link, containers);
      } finally {
        isReconciling = false;
      }
    };
    const report = async (heartbeat: Heartbeat, receivedAt: number): Promise<void> => {
      const containers = link.upToDate(ofDrvms(heartbeat.containers));
      this.heartbeats.publish({ nodeId, heartbeat, containers, receivedAt });
      await this.reports.heartbeat(nodeId, { ...heartbeat, containers }, receivedAt);
      await this.members.note(nodeId, heartbeat.known);
      if (peer.isClosed) return;
      if (!isReconciling) this.#supervise(reconcile(containers));
      if (heartbeat.roster)
        this.#supervise(this.roster.note(link, heartbeat.roster, receivedAt - connectedAt));
    };
    this.#onEvent(link, 'heartbeat', report, ({ used }) => this.#supervise(recordAlive(used)));
    socket.on('data', () => {
      if (!peer.isClosed && performance.now() - aliveAt > HEARTBEAT_LATE_MS) this.#supervise(recordAlive());
    });
  }

  /** What the node holds is compared with the ledger at once; the heartbeats do it from then on. */
  async #greet(link: AgentLink): Promise<void> {
    await this.reports.seen(link.nodeId);
    this.#supervise(this.burnIn.checkIfPending(link));
    this.#supervise(this.members.welcome(link));
    const { result } = await link.call('drvm.list', {});
    const containers = ofDrvms(result);
    await this.reports.containers(link.nodeId, { containers, receivedAt: performance.now() });
    await this.reconciliation.compare(link, containers);
  }

  /** Events of one kind are worked off one after another; of heartbeats only the newest waits. */
  #onEvent<E extends keyof typeof AgentEvents>(
    link: AgentLink,
    event: E,
    work: (params: z.infer<(typeof AgentEvents)[E]>, receivedAt: number) => Promise<void>,
    onArrival?: (params: z.infer<(typeof AgentEvents)[E]>) => void,
  ): SerialQueue {
    const queue = new SerialQueue();
    let waiting = 0;
    link.peer.onEvent(event, (params) => {
      const receivedAt = performance.now();
      const parsed = AgentEvents[event].safeParse(params);
      if (!parsed.success) {
        this.#logger.warn(`${link.nodeName} sent a malformed ${event} event: ${parsed.error.message}`);
        return;
      }
      const data = parsed.data as z.infer<(typeof AgentEvents)[E]>;
      onArrival?.(data);
      if (event === 'heartbeat' && waiting > 1) return;
      waiting++;
      this.#supervise(queue.run(() => work(data, receivedAt)).finally(() => waiting--));
    });
    return queue;
  }

  #supervise(work: Promise<void>): void {
    const supervised = work
      .catch((error: unknown) => this.#logFailure(error))
      .finally(() => this.#work.delete(supervised));
    this.#work.add(supervised);
  }

  #logFailure(error: unknown): void {
    const { code, message, stack } = DrvsError.from(error);
    if (this.#closing) return;
    if (code === 'Internal') this.#logger.error(message, error instanceof Error ? error.stack : stack);
    else this.#logger.warn(message);
  }
}

/** A folder that an operator has made beside those of the DRVMs is not ours. */
const ofDrvms = (containers: readonly ContainerState[]): ContainerState[] =>
  containers.filter(({ drvmId }) => isId(drvmId));
