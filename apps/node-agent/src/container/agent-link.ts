import { once } from 'node:events';
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import {
  type ContainerEvent,
  type ContainerMethod,
  ContainerMethods,
  DrvsError,
  type RpcCallOptions,
  type RpcContext,
  RpcPeer,
  type RpcReply,
} from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { SocketPipe, withSocketPath } from '@drvs/drvmm-core/pipes';
import type { EventBacklog } from '../channel/event-backlog.js';
import { EventSender, isAboutProgram } from '../channel/event-sender.js';

/** An agent, its successor, and diagnostic tools. */
const MAX_CONNECTIONS = 8;
/** An agent that is restarted is back within this time. */
const AGENT_BACK_WITHIN_MS = 60_000;
const WAIT_STEP_MS = 100;
const INSTRUMENT_TIMEOUT_MS = 300_000;

export type Serve = (method: ContainerMethod, params: unknown, context: RpcContext) => Promise<unknown>;

/**
 * The container's end of its control socket. Agents come and go; the container does not depend on one: calls to the
 * agent wait until one is there, events are kept, garbage costs its sender the connection and nothing else.
 */
export class AgentLink {
  readonly #server: Server;
  /** The newest last. */
  readonly #agents: EventSender[] = [];

  constructor(
    private readonly backlog: EventBacklog,
    private readonly serve: Serve,
  ) {
    this.#server = createServer((socket) => {
      if (this.#agents.length >= MAX_CONNECTIONS) return socket.destroy();
      const peer = new RpcPeer(new SocketPipe(socket), 'the agent');
      for (const method of Object.keys(ContainerMethods) as ContainerMethod[]) {
        peer.handle(method, (params, context) => this.serve(method, params, context));
      }
      const agent = new EventSender(peer, backlog);
      this.#agents.push(agent);
      peer.onClosed(() => this.#agents.splice(this.#agents.indexOf(agent), 1));
    });
  }

  /** Listens on the socket, which nobody but this user (and root) can open. */
  async listen(path: string): Promise<void> {
    rmSync(path, { force: true });
    // A failed accept must not end the container.
    this.#server.on('error', () => undefined);
    // The umask (077) already makes the socket private from its first moment.
    await withSocketPath(path, (short) => once(this.#server.listen({ path: short }), 'listening'));
    chmodSync(path, 0o600);
  }

  emit(event: ContainerEvent): void {
    const agent = this.#agents.at(-1);
    if (agent) {
      agent.send(event);
      return;
    }
    this.backlog.add({
      name: 'container.event',
      params: event,
      isTransient: !isAboutProgram(event),
    });
  }

  /** Has the agent make a program ready to run. @returns the instrumented module. */
  async instrument(sha256: string, module: Uint8Array): Promise<Uint8Array> {
    const options = { body: module, timeoutMs: INSTRUMENT_TIMEOUT_MS };
    return (await this.call('loader.instrument', { sha256 }, options)).body;
  }

  /** Of idempotent methods: when the agent exits during the call, the next one is asked, unless chunks would be repeated. */
  async call(method: string, params: unknown, options: RpcCallOptions = {}): Promise<RpcReply> {
    for (;;) {
      const agent = await this.#agent(options.signal);
      try {
        return await agent.call(method, params, { timeoutMs: Number.POSITIVE_INFINITY, ...options });
      } catch (error) {
        if (!agent.isClosed || options.onChunk) throw error;
      }
    }
  }

  close(): void {
    for (const agent of [...this.#agents]) agent.peer.close('the container is exiting');
    this.#server.close();
  }

  async #agent(signal?: AbortSignal): Promise<RpcPeer> {
    const agent = await poll(() => this.#agents.at(-1)?.peer, {
      timeoutMs: AGENT_BACK_WITHIN_MS,
      intervalMs: WAIT_STEP_MS,
      signal,
    });
    if (agent) return agent;
    throw new DrvsError('NodeUnreachable', "this node's agent is not running, and new programs need it", {
      hint: 'Start the agent of this node. Programs that have run here before start without it.',
    });
  }
}
