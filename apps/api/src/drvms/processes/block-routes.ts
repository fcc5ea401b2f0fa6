import { type ContainerMethod, DrvsError, isRepeatable, type RpcCallOptions } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { AgentCalls, ContainerParams, ContainerResult, Reply } from '../../cluster/agents/agent-link.js';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { AgentsService } from '../agent-channel/agents.service.js';
import type { DrvmRow } from '../model/drvm-view.js';

/** A former primary forwards calls, and no failover is this quick. */
const ROUTE_KEPT_MS = 1_000;

interface Route {
  agent: Promise<AgentCalls>;
  untilMs: number;
}

/** Sends the blocks of a transfer to the primary over a direct link, and looks the primary up once a second. */
@Injectable()
export class BlockRoutes {
  /** By the row that a transfer uses for all its calls. */
  readonly #routes = new WeakMap<DrvmRow, Route>();

  constructor(
    private readonly agents: AgentsService,
    private readonly links: AgentLinks,
  ) {}

  async call<M extends ContainerMethod>(
    drvm: DrvmRow,
    method: M,
    params: ContainerParams<M>,
    options: RpcCallOptions,
  ): Promise<Reply<ContainerResult<M>>> {
    try {
      const agent = await this.links.direct(await this.#route(drvm), { drvmId: drvm.id, waits: false });
      return await agent.callContainer(drvm.id, method, params, options);
    } catch (error) {
      this.#routes.delete(drvm);
      // The former primary may have left meanwhile, or its link was cut.
      const isStale = ['NodeUnreachable', 'ContainerUnreachable', 'NotFound'].includes(
        DrvsError.from(error).code,
      );
      if (isStale && isRepeatable(method, params))
        return this.agents.containerCall(drvm.id, 'primary', method, params, options);
      throw error;
    }
  }

  #route(drvm: DrvmRow): Promise<AgentCalls> {
    const known = this.#routes.get(drvm);
    if (known && known.untilMs > performance.now()) return known.agent;
    const agent = this.agents.nodeOf(drvm.id, 'primary').then(({ id, name }) => this.links.reach(id, name));
    const route = { agent, untilMs: performance.now() + ROUTE_KEPT_MS };
    this.#routes.set(drvm, route);
    return route.agent;
  }
}
