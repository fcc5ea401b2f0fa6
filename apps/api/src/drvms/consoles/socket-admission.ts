import type { IncomingMessage } from 'node:http';
import { DrvsError, ERROR_CODES, msg } from '@drvs/contracts';
import { type BeforeApplicationShutdown, Injectable } from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import type { FastifyInstance } from 'fastify';
import { type WebSocket, WebSocketServer } from 'ws';
import { refuseUpgrade } from '../../cluster/agents/upgrade-router.js';
import { AuthService, type Credentials, SESSION_COOKIE } from '../../identity/auth/auth.service.js';
import {
  ACCESS_WITHDRAWN_CODE,
  CredentialWatch,
  SESSION_ENDED_CODE,
} from '../../identity/auth/credential-watch.js';
import type { Actor } from '../../platform/access/actor.js';
import { requireOneself } from '../../platform/access/current-actor.js';
import { isOwnOrigin } from '../../platform/http/own-origin.js';
import { toProblem } from '../../platform/http/problem.filter.js';
import { AgentsService } from '../agent-channel/agents.service.js';
import type { SocketSession } from './socket-session.js';

/** Runs before the upgrade, which an error refuses. */
export type Admit = (actor: Actor, query: URLSearchParams) => Promise<(socket: WebSocket) => SocketSession>;

/** WebSockets into a DRVM: each needs a user's credentials, comes from no other origin, and ends when they are revoked. */
@Injectable()
export class SocketAdmission implements BeforeApplicationShutdown {
  readonly #servers: WebSocketServer[] = [];

  constructor(
    private readonly adapter: HttpAdapterHost,
    private readonly agents: AgentsService,
    private readonly auth: AuthService,
    private readonly credentials: CredentialWatch,
  ) {}

  /** @param what the socket opens, for messages */
  serve(path: string, what: string, maxPayload: number, admit: Admit): void {
    const server = new WebSocketServer({ noServer: true, maxPayload, perMessageDeflate: false });
    this.#servers.push(server);
    this.agents.claimUpgrades(path, async (request, socket, head) => {
      try {
        const { credentials, authenticated } = await this.#authenticate(request, what);
        const query = new URL(request.url ?? '', 'http://localhost').searchParams;
        const start = await admit(authenticated.actor, query);
        server.handleUpgrade(request, socket, head, (websocket) => {
          const session = start(websocket);
          const unwatch = this.credentials.watch(credentials, authenticated, (reason) =>
            session.end(
              reason,
              reason.code === 'NotAuthenticated' ? SESSION_ENDED_CODE : ACCESS_WITHDRAWN_CODE,
            ),
          );
          websocket.once('close', unwatch);
        });
      } catch (cause) {
        const error = DrvsError.from(cause);
        const { status, title } = ERROR_CODES[error.code];
        refuseUpgrade(socket, status, title, JSON.stringify(toProblem(error)));
      }
    });
  }

  beforeApplicationShutdown(): void {
    for (const server of this.#servers) {
      for (const socket of server.clients) socket.close(1012, 'The API is going down');
      server.close();
    }
  }

  async #authenticate({ headers }: IncomingMessage, what: string) {
    if (!isOwnOrigin(headers)) {
      throw new DrvsError('NotAllowed', msg`a page of another origin cannot open ${what}`);
    }
    const fastify = this.adapter.httpAdapter.getInstance<FastifyInstance>();
    const cookies = fastify.parseCookie(headers.cookie ?? '');
    const credentials: Credentials = {
      authorization: headers.authorization,
      sessionCookie: cookies[SESSION_COOKIE],
    };
    const authenticated = await this.auth.authenticate(credentials);
    if (authenticated === null) throw new DrvsError('NotAuthenticated', 'you are not signed in');
    requireOneself(authenticated);
    return { credentials, authenticated };
  }
}
