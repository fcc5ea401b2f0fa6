import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { type FramePipe, RpcPeer } from '@drvs/contracts';
import {
  type BeforeApplicationShutdown,
  Inject,
  Injectable,
  type OnApplicationBootstrap,
} from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import type { FastifyInstance } from 'fastify';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { Gateway } from '../../gateway/gateway.js';
import { Listener } from '../../gateway/listener.js';
import { guardSessionCookie } from '../../identity/auth/session-cookie.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { applicationPorts, GatewayService } from './gateway-service.js';

function pipePair(): [FramePipe, FramePipe] {
  const endOf = (other: () => FramePipe): FramePipe => ({
    onFrame: null,
    onClose: null,
    send: (frame) => queueMicrotask(() => other().onFrame?.(frame)),
    close: (reason = '') => other().onClose?.(reason),
  });
  const pair: [FramePipe, FramePipe] = [endOf(() => pair[1]), endOf(() => pair[0])];
  return pair;
}

/**
 * The gateway's code inside the API. It takes the requests for applications that reach the API's own port, before the API
 * or the portal sees them. It also serves SSH, unless a gateway process does.
 */
@Injectable()
export class BuiltInGateway implements OnApplicationBootstrap, BeforeApplicationShutdown {
  readonly #gateway: Gateway;
  readonly #listeners: Listener[] = [];

  constructor(
    @Inject(CONFIG) private readonly config: Config,
    private readonly adapter: HttpAdapterHost,
    private readonly service: GatewayService,
    links: AgentLinks,
  ) {
    this.#gateway = new Gateway(links.directLinks);
  }

  async onApplicationBootstrap(): Promise<void> {
    const { config } = this;
    const [own, api] = pipePair();
    const peer = new RpcPeer(own, 'the API');
    this.service.serve(new RpcPeer(api, 'the gateway'), false);
    this.#gateway.connect(peer);
    await this.#gateway.configure(peer);

    const { server } = this.adapter.httpAdapter.getInstance<FastifyInstance>();
    const emit = server.emit.bind(server) as (event: string, ...values: unknown[]) => boolean;
    server.emit = (event: string, ...values: unknown[]): boolean => {
      if (event !== 'request' && event !== 'upgrade') return emit(event, ...values);
      const [request, to, head] = values as [IncomingMessage, ServerResponse | Duplex, Buffer];
      if (this.#gateway.applications.take(request, to, head)) return true;
      guardSessionCookie(request, config.applicationsUrl !== undefined);
      return emit(event, ...values);
    };
    for (const port of config.gateway?.port === undefined ? applicationPorts(config) : []) {
      const listener = new Listener({ allowHalfOpen: true }, (socket) => emit('connection', socket));
      this.#listeners.push(listener);
      await listener.listen(config.host, port);
    }
  }

  beforeApplicationShutdown(): void {
    for (const listener of this.#listeners) listener.close();
    this.#gateway.close();
  }
}
