import type { AgentMethod } from '@drvs/contracts';
import {
  AGENT_LINK_METHODS,
  AgentMethods,
  type ContainerMethod,
  ContainerMethods,
  LINK_METHODS,
  type RpcCallOptions,
  type RpcContext,
  withBody,
} from '@drvs/contracts';
import { Inject, Injectable, Logger, type OnApplicationShutdown } from '@nestjs/common';
import { z } from 'zod';
import { ApiProcesses } from '../../platform/api-processes/api-processes.js';
import { ApiRelay, notHere } from '../../platform/api-processes/api-relay.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import {
  AgentCalls,
  type AgentLink,
  type AgentParams,
  type AgentResult,
  type ContainerParams,
  type ContainerResult,
  type Reply,
} from './agent-link.js';
import { DirectLinks, type Invite } from './direct-links.js';

/** What one API process asks of the other that holds the channel of an agent. */
const RELAYED = 'agent.call';
const Relayed = z.object({
  nodeId: z.string(),
  method: z.enum(Object.keys(AgentMethods) as [keyof typeof AgentMethods]),
  params: z.unknown(),
});
const StatusCall = z.object({ drvmId: z.string(), method: z.literal('container.status') });

/** The agents whose channel this process holds, at most one link a node; and the way to those of other processes. */
@Injectable()
export class AgentLinks implements OnApplicationShutdown {
  readonly directLinks = new DirectLinks(
    () => ({ host: this.config.host, port: this.config.linkPort }),
    (message) => new Logger('Agents').warn(message),
  );
  readonly #links = new Map<string, AgentLink>();

  constructor(
    private readonly processes: ApiProcesses,
    private readonly relay: ApiRelay,
    @Inject(CONFIG) private readonly config: Config,
  ) {
    relay.handle(RELAYED, (params, context) => this.#respond(params, context));
  }

  /** The newest link of a node is the one that counts: an older one is a connection that has not noticed its end yet. */
  add(link: AgentLink): void {
    this.#links.get(link.nodeId)?.peer.close('the agent has connected again');
    this.#links.set(link.nodeId, link);
  }

  /** True when this link was the node's. */
  remove(link: AgentLink): boolean {
    if (this.#links.get(link.nodeId) !== link) return false;
    return this.#links.delete(link.nodeId);
  }

  /** Of this process. */
  get(nodeId: string): AgentLink | undefined {
    return this.#links.get(nodeId);
  }

  /** Of this process. */
  all(): AgentLink[] {
    return [...this.#links.values()];
  }

  /** Calls the agent of a node, through whichever API process it is connected to. */
  async call<M extends AgentMethod>(
    node: { id: string; name?: string },
    method: M,
    params: AgentParams<M>,
    options?: RpcCallOptions,
  ): Promise<AgentResult<M>> {
    const agent = await this.reach(node.id, node.name);
    return (await agent.call(method, params, options)).result;
  }

  /** Of this process. @throws DrvsError NodeUnreachable */
  require(nodeId: string, nodeName = nodeId): AgentLink {
    const link = this.#links.get(nodeId);
    if (link) return link;
    throw notHere(nodeName);
  }

  /** The agent of a node, whichever process holds its channel. @throws DrvsError NodeUnreachable when none does */
  async reach(nodeId: string, nodeName = nodeId): Promise<AgentCalls> {
    const link = this.#links.get(nodeId);
    if (link) return link;
    const holder = await this.processes.holderOf(nodeId);
    if (holder === null || holder === this.processes.id) throw notHere(nodeName);
    return new AgentCalls(nodeId, nodeName, (method, params, options) =>
      this.relay.to(holder).call(RELAYED, { nodeId, method, params }, options),
    );
  }

  async callContainer<M extends ContainerMethod>(
    node: { id: string; name: string },
    drvmId: string,
    method: M,
    params: ContainerParams<M>,
    options: RpcCallOptions = {},
  ): Promise<Reply<ContainerResult<M>>> {
    const agent = await this.reach(node.id, node.name);
    return agent.callContainer(drvmId, method, params, options);
  }

  /**
   * The path of all bulk data: the same calls as `agent`, of which the data methods take a direct link.
   * The only fallback is the agent's channel, for a node that has no link or does not serve the method on it.
   * @param drvmId the link is that of this DRVM's container, and otherwise the agent's own
   * @param waits for a link that is not connected yet
   */
  async direct(
    agent: AgentCalls,
    { drvmId, waits = true }: { drvmId?: string; waits?: boolean } = {},
  ): Promise<AgentCalls> {
    const name = `${drvmId ?? agent.nodeId} on ${agent.nodeName}`;
    const invite: Invite = (ticket) =>
      drvmId ? agent.callContainer(drvmId, 'container.connect', ticket) : agent.call('node.connect', ticket);
    const link = waits ? await this.directLinks.connect(name, invite) : this.directLinks.find(name, invite);
    if (link === undefined) return agent;
    const served: readonly string[] = drvmId ? LINK_METHODS : AGENT_LINK_METHODS;
    return new AgentCalls(agent.nodeId, agent.nodeName, async (method, params, options) => {
      const call =
        method === 'container.call' ? (params as { method: string; params: unknown }) : { method, params };
      return served.includes(call.method) && !link.peer.isClosed
        ? link.call(call.method, call.params, options)
        : agent.send(method, params, options);
    });
  }

  onApplicationShutdown(): void {
    this.directLinks.close();
  }

  /** Hands on what another process asks: its own time limit and cancellation hold. */
  async #respond(asked: unknown, context: RpcContext): Promise<unknown> {
    const { nodeId, method, params } = Relayed.parse(asked);
    const link = this.require(nodeId);
    const { result, body } = await link.send(method as AgentMethod, params, {
      requestId: context.requestId,
      body: context.body,
      signal: context.signal,
      timeoutMs: Number.POSITIVE_INFINITY,
      onChunk: (chunk, bytes) => context.chunk(chunk, bytes),
    });
    const about = method === 'container.call' ? StatusCall.safeParse(params) : null;
    if (about?.success) {
      const status = ContainerMethods['container.status'].result.safeParse(result);
      if (status.success && status.data.state === 'running') link.sawRunning(about.data.drvmId);
    }
    return withBody(result, body);
  }
}
