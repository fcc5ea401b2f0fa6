import type { IncomingMessage } from 'node:http';
import { DrvsError } from '@drvs/contracts';
import { Logger, Module } from '@nestjs/common';
import { GraphQLModule } from '@nestjs/graphql';
import { MercuriusDriver, type MercuriusDriverConfig } from '@nestjs/mercurius';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { type DocumentNode, type ExecutionResult, type GraphQLSchema, validate } from 'graphql';
import type { WebSocket, WebSocketServer } from 'ws';
import { AuthService } from '../../identity/auth/auth.service.js';
import { CredentialWatch } from '../../identity/auth/credential-watch.js';
import { type GraphqlContext, GraphqlSession } from '../../identity/auth/graphql-session.js';
import { formatErrors, MAX_FAULTS } from '../../platform/graphql/errors.js';
import { isOwnOrigin } from '../../platform/http/own-origin.js';
import { requireValidInput } from '../../platform/http/valid-input.js';
import { RateLimits } from '../../platform/rate-limits/rate-limits.js';
import {
  MAX_ANONYMOUS_LENGTH,
  MAX_TOKENS,
  requireCheapToValidate,
  requireShortSource,
} from './document-limits.js';
import { MAX_BATCH, requireWithinLimits } from './query-limits.js';
import { SocketGate } from './socket-gate.js';

const KEEP_ALIVE_MS = 15_000;
/** Compiling a larger query blocks the event loop for longer than it ever saves. */
const MAX_COMPILED_FIELDS = 300;

/**
 * GraphQL over the same services as REST. A browser shows its session cookie (and for mutations the CSRF token); a
 * WebSocket (graphql-transport-ws) the cookie and an Origin that is this server's own, or an API token in the
 * payload of connection_init.
 */
@Module({
  imports: [
    GraphQLModule.forRootAsync<MercuriusDriverConfig>({
      driver: MercuriusDriver,
      inject: [AuthService, RateLimits, CredentialWatch],
      useFactory: configuration,
    }),
  ],
})
export class GraphqlModule {}

function configuration(
  auth: AuthService,
  limits: RateLimits,
  credentialWatch: CredentialWatch,
): MercuriusDriverConfig {
  const logger = new Logger('GraphQL');
  const gates = new WeakMap<WebSocket, SocketGate>();
  const addGate = (socket: WebSocket): void => void gates.set(socket, new SocketGate(socket, limits));
  return {
    autoSchemaFile: true,
    sortSchema: true,
    // The check is a full introspection query at each start. Mercurius validates the schema anyway.
    buildSchemaOptions: { skipCheck: true },
    path: '/graphql',
    graphiql: false,
    ide: false,
    jit: 1,
    allowBatchedQueries: true,
    graphql: { parseOptions: { maxTokens: MAX_TOKENS }, validateOptions: { maxErrors: MAX_FAULTS } },
    errorFormatter: (execution: ExecutionResult) =>
      formatErrors(execution, (message, cause) => logger.error(message, cause)),
    context: async (request: FastifyRequest, reply: FastifyReply): Promise<GraphqlContext> => {
      const session = new GraphqlSession(request, auth);
      await session.authenticate();
      const queries = Array.isArray(request.body) ? Math.min(request.body.length, MAX_BATCH) || 1 : 1;
      for (let query = 0; query < queries; query++) {
        if (session.authenticated) await limits.charge(session.authenticated.actor, reply);
        else limits.chargeAnonymous(request.ip, reply);
      }
      return { session, reply, limits, credentialWatch };
    },
    additionalRouteOptions: {
      preHandler: async (request: FastifyRequest) => {
        // Mercurius keeps its WebSocket server in a plugin of its own, which only its route can reach.
        const { websocketServer } = request.server as { websocketServer?: WebSocketServer };
        if (websocketServer?.listenerCount('connection', addGate) === 0)
          websocketServer.on('connection', addGate);
        if (!Array.isArray(request.body) || request.body.length <= MAX_BATCH) return;
        throw new DrvsError(
          'InvalidInput',
          `a batch holds ${MAX_BATCH} queries at most, this one ${request.body.length}`,
        );
      },
    },
    hooks: {
      preParsing: async (_schema: GraphQLSchema, source: string, { session }: GraphqlContext) => {
        requireShortSource(source);
        if (source.length > MAX_ANONYMOUS_LENGTH) session.requireAuthenticated();
      },
      preValidation: async (_schema: GraphQLSchema, document: DocumentNode) =>
        requireCheapToValidate(document),
      preExecution: async (
        _schema: GraphQLSchema,
        document: DocumentNode,
        context: object,
        variables: object,
      ) => {
        const { session } = context as GraphqlContext;
        // Those of a GET request were still one string at the edge.
        requireValidInput(variables, ['variables']);
        const isSignedIn = session.authenticated !== null;
        const fields = requireWithinLimits(document, variables as Record<string, unknown>, isSignedIn);
        // Mercurius does not compile a document that a hook returns.
        return isSignedIn && fields <= MAX_COMPILED_FIELDS ? undefined : { document };
      },
      preSubscriptionExecution: async (schema: GraphQLSchema, document: DocumentNode) => {
        const [fault] = validate(schema, document, undefined, { maxErrors: 1 });
        if (fault) throw fault;
      },
    },
    subscription: {
      keepAlive: KEEP_ALIVE_MS,
      verifyClient: (
        { req }: { req: IncomingMessage },
        next: (accepted: boolean, code?: number, message?: string) => void,
      ) => (isOwnOrigin(req.headers) ? next(true) : next(false, 403, 'Forbidden')),
      context: (socket: WebSocket, request: FastifyRequest): GraphqlContext => {
        const session = new GraphqlSession(request, auth, socket);
        gates.get(socket)!.session = session;
        return { session, limits, credentialWatch };
      },
    },
  } as unknown as MercuriusDriverConfig;
}
