import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { DrvsError, ERROR_CODES } from '@drvs/contracts';
import { type BeforeApplicationShutdown, Injectable, type OnModuleInit } from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import type { FastifyInstance } from 'fastify';
import { WebSocketServer } from 'ws';
import { refuseUpgrade } from '../../cluster/agents/upgrade-router.js';
import { AuthService, type Credentials, SESSION_COOKIE } from '../../identity/auth/auth.service.js';
import { CredentialWatch, SESSION_ENDED_CODE } from '../../identity/auth/credential-watch.js';
import { requireOneself } from '../../platform/access/current-actor.js';
import { isOwnOrigin } from '../../platform/http/own-origin.js';
import { toProblem } from '../../platform/http/problem.filter.js';
import { AgentsService } from '../agent-channel/agents.service.js';
import { PrimaryService } from '../processes/primary.service.js';
import { ConsoleSession } from './console-session.js';
import { ConsolesService } from './consoles.service.js';

const CONSOLE_PATH = '/api/v1/console';
const MAX_MESSAGE_BYTES = 1024 * 1024;

/** The WebSockets of consoles: each needs the credentials of its user and a ticket, and comes from no other origin. */
@Injectable()
export class ConsoleSockets implements OnModuleInit, BeforeApplicationShutdown {
  readonly #server = new WebSocketServer({
    noServer: true,
    maxPayload: MAX_MESSAGE_BYTES,
    perMessageDeflate: false,
  });

  constructor(
    private readonly adapter: HttpAdapterHost,
    private readonly agents: AgentsService,
    private readonly auth: AuthService,
    private readonly home: PrimaryService,
    private readonly consoles: ConsolesService,
    private readonly credentials: CredentialWatch,
  ) {}

  onModuleInit(): void {
    this.agents.claimUpgrades(CONSOLE_PATH, (request, socket, head) => {
      this.#open(request, socket, head).catch((cause: unknown) => {
        const error = DrvsError.from(cause);
        const { status, title } = ERROR_CODES[error.code];
        refuseUpgrade(socket, status, title, JSON.stringify(toProblem(error)));
      });
    });
  }

  beforeApplicationShutdown(): void {
    const error = new DrvsError('NodeUnreachable', 'The API is going down', {
      hint: 'Attach again in a moment.',
    });
    for (const socket of this.#server.clients) socket.close(1012, error.message);
    this.#server.close();
  }

  async #open(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    if (!isOwnOrigin(request.headers)) {
      throw new DrvsError('NotAllowed', 'a page of another origin cannot open a console');
    }
    const credentials = this.#credentialsOf(request);
    const authenticated = await this.auth.authenticate(credentials);
    if (authenticated === null) throw new DrvsError('NotAuthenticated', 'you are not signed in');
    requireOneself(authenticated);
    const ticket = new URL(request.url ?? '', 'http://localhost').searchParams.get('ticket') ?? '';
    const { drvm, console } = await this.consoles.admit(authenticated.actor, ticket);
    this.#server.handleUpgrade(request, socket, head, (websocket) => {
      const session = new ConsoleSession(websocket, this.home, drvm, console);
      const unwatch = this.credentials.watch(credentials, authenticated, () =>
        session.end(new DrvsError('NotAuthenticated', 'the session has ended'), SESSION_ENDED_CODE),
      );
      websocket.once('close', unwatch);
    });
  }

  #credentialsOf({ headers }: IncomingMessage): Credentials {
    const fastify = this.adapter.httpAdapter.getInstance<FastifyInstance>();
    const cookies = fastify.parseCookie(headers.cookie ?? '');
    return { authorization: headers.authorization, sessionCookie: cookies[SESSION_COOKIE] };
  }
}
