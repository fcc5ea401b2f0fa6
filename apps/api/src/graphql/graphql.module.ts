import type { IncomingMessage } from 'node:http';
import { DrvsError } from '@drvs/contracts';
import { Logger, Module } from '@nestjs/common';
import { GraphQLModule } from '@nestjs/graphql';
import { MercuriusDriver, type MercuriusDriverConfig } from '@nestjs/mercurius';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { type DocumentNode, type ExecutionResult, type GraphQLSchema, validate } from 'graphql';
import type { WebSocket, WebSocketServer } from 'ws';
import { AlertsModule } from '../alerts/alerts.module.js';
import { AuthService } from '../auth/auth.service.js';
import { CredentialWatch } from '../auth/credential-watch.js';
import { BackupsModule } from '../backups/backups.module.js';
import { ConsolesModule } from '../consoles/consoles.module.js';
import { DrvmsModule } from '../drvms/drvms.module.js';
import { EnergyModule } from '../energy/energy.module.js';
import { EventStreamModule } from '../event-stream/event-stream.module.js';
import { FailureModule } from '../failure/failure.module.js';
import { FilesModule } from '../files/files.module.js';
import { isOwnOrigin } from '../http/own-origin.js';
import { requireValidInput } from '../http/valid-input.js';
import { LeasesModule } from '../leases/leases.module.js';
import { NodesModule } from '../nodes/nodes.module.js';
import { OperationsModule } from '../operations/operations.module.js';
import { PlansModule } from '../plans/plans.module.js';
import { PowerModule } from '../power/power.module.js';
import { ProcessesModule } from '../processes/processes.module.js';
import { QuarantineModule } from '../quarantine/quarantine.module.js';
import { QuotaRequestsModule } from '../quota-requests/quota-requests.module.js';
import { RateLimits } from '../rate-limits/rate-limits.js';
import { ReconfigureModule } from '../reconfigure/reconfigure.module.js';
import { SchedulesModule } from '../schedules/schedules.module.js';
import { SingleSignOnModule } from '../single-sign-on/single-sign-on.module.js';
import { TelemetryModule } from '../telemetry/telemetry.module.js';
import { TemplatesModule } from '../templates/templates.module.js';
import { TenantsModule } from '../tenants/tenants.module.js';
import { TokensModule } from '../tokens/tokens.module.js';
import { UsageModule } from '../usage/usage.module.js';
import { UsersModule } from '../users/users.module.js';
import { WebhooksModule } from '../webhooks/webhooks.module.js';
import { ClusterMaps } from './cluster-map.service.js';
import { ClusterPast } from './cluster-past.service.js';
import {
  MAX_ANONYMOUS_LENGTH,
  MAX_TOKENS,
  requireCheapToValidate,
  requireShortSource,
} from './document-limits.js';
import { FAULTS_MAX, formatErrors } from './errors.js';
import { GraphReads } from './graph-reads.service.js';
import { MAX_BATCH, requireWithinLimits } from './query-limits.js';
import { RESOLVERS } from './resolvers.js';
import { type GraphqlContext, GraphqlSession } from './session.js';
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
    BackupsModule,
    ConsolesModule,
    DrvmsModule,
    EventStreamModule,
    FilesModule,
    LeasesModule,
    NodesModule,
    OperationsModule,
    PlansModule,
    EnergyModule,
    PowerModule,
    FailureModule,
    QuarantineModule,
    ProcessesModule,
    QuotaRequestsModule,
    ReconfigureModule,
    SchedulesModule,
    SingleSignOnModule,
    TemplatesModule,
    TenantsModule,
    TokensModule,
    UsersModule,
    AlertsModule,
    TelemetryModule,
    UsageModule,
    WebhooksModule,
  ],
  providers: [GraphReads, ClusterMaps, ClusterPast, ...RESOLVERS],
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
    path: '/graphql',
    graphiql: false,
    ide: false,
    jit: 1,
    allowBatchedQueries: true,
    graphql: { parseOptions: { maxTokens: MAX_TOKENS }, validateOptions: { maxErrors: FAULTS_MAX } },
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
