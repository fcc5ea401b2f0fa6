import { DrvsError, type RpcContext, type RpcPeer, type WithBody, withBody } from '@drvs/contracts';
import { Inject, Injectable, Logger } from '@nestjs/common';
import {
  type GatewayMethod,
  GatewayMethods,
  type GatewayParams,
  type GatewayResult,
  type GatewaySettings,
} from '../../gateway/protocol.js';
import { CredentialWatch } from '../../identity/auth/credential-watch.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { toPublicError } from '../../platform/http/problem.filter.js';
import { ServerCertificates } from '../../platform/tls/server-certificates.js';
import { ApplicationsService } from '../applications/applications.service.js';
import { SshEndpoint } from '../ssh/ssh-endpoint.js';
import { SshLogins } from '../ssh/ssh-logins.js';
import type { DrvmUse } from '../streams/drvm-use.js';

type Handlers = {
  [M in GatewayMethod]: (
    params: GatewayParams<M>,
    context: RpcContext,
  ) => Promise<GatewayResult<M> | WithBody | undefined>;
};

interface OpenSession {
  end: AbortController;
  use?: DrvmUse;
}

const CLOSED = Symbol('closed by the gateway');

/** The ports of DRVS_APPLICATIONS_URL. Without TLS here, a reverse proxy listens on them. */
export function applicationPorts({ applicationsUrl: url, tls }: Config): number[] {
  if (tls === null || url?.lastPort === undefined) return [];
  return Array.from({ length: url.lastPort - url.port + 1 }, (_, offset) => url.port + offset);
}

/** Authorizes the sessions of gateways, and revokes them (gateway/protocol.ts). */
@Injectable()
export class GatewayService {
  readonly #logger = new Logger('Gateway');

  constructor(
    @Inject(CONFIG) private readonly config: Config,
    private readonly certificates: ServerCertificates,
    private readonly ssh: SshEndpoint,
    private readonly logins: SshLogins,
    private readonly credentials: CredentialWatch,
    private readonly applications: ApplicationsService,
  ) {}

  /** @param isProcess false for the gateway inside this process */
  serve(peer: RpcPeer, isProcess: boolean): void {
    const sessions = new Map<string, OpenSession>();
    const servesSsh = isProcess === (this.config.gateway !== undefined);
    const handlers: Handlers = {
      'gateway.settings': () => this.#settings(isProcess, servesSsh),
      'gateway.listening': async ({ sshPort }) => {
        if (servesSsh) this.ssh.port = sshPort;
      },
      'ssh.findKey': async (where) => {
        const key = await this.logins.findKey(where);
        return key && { id: key.id, type: key.type };
      },
      'ssh.recordFailure': async ({ address }) => void (await this.logins.recordFailure(address)),
      'application.redeem': async ({ ticket, host }) => ({
        cookie: await this.applications.redeem(ticket, host),
      }),
      ...this.#sessionHandlers(peer, sessions),
    };
    for (const method of Object.keys(handlers) as GatewayMethod[])
      peer.handle(method, async (params, context) => {
        try {
          const result = await handlers[method](
            GatewayMethods[method].params.parse(params) as never,
            context,
          );
          return result === undefined ? {} : result;
        } catch (error) {
          throw toPublicError(
            error,
            (message, cause) => context.signal.aborted || this.#logger.error(message, cause),
          );
        }
      });
    peer.onClosed(() => {
      for (const { end } of sessions.values()) end.abort(CLOSED);
    });
  }

  async #settings(isProcess: boolean, servesSsh: boolean): Promise<GatewaySettings> {
    const { host, sshPort, applicationsUrl, tls } = this.config;
    const gateway = isProcess ? this.config.gateway : undefined;
    const webPorts = gateway?.port === undefined ? [] : [gateway.port, ...applicationPorts(this.config)];
    const identity = webPorts.length > 0 ? await this.certificates.forGateway() : null;
    return {
      host,
      sshPort: servesSsh ? sshPort : undefined,
      hostKey: this.ssh.hostKey.privateKey,
      linkPort: gateway?.linkPort ?? 0,
      webPorts,
      applicationsUrl,
      tls: identity ? { cert: identity.cert, key: identity.key, plainFrom: [...tls!.plainFrom] } : undefined,
    };
  }

  #sessionHandlers(
    peer: RpcPeer,
    sessions: Map<string, OpenSession>,
  ): Pick<Handlers, GatewayMethod & `session.${string}`> {
    const useOf = (session: string): DrvmUse => {
      const use = sessions.get(session)?.use;
      if (use === undefined) throw new DrvsError('NotAuthenticated', 'the session has ended');
      return use;
    };
    return {
      'session.open': async ({ session, credential, isResumed }) => {
        sessions.get(session)?.end.abort(CLOSED);
        const open: OpenSession = { end: new AbortController() };
        const { end } = open;
        sessions.set(session, open);
        end.signal.addEventListener('abort', () => {
          // A revoked session stays until its gateway has closed its streams.
          if (end.signal.reason === CLOSED) sessions.delete(session);
          else peer.emit('session.end', { session, error: DrvsError.from(end.signal.reason).toBody() });
        });
        try {
          const { use, application } =
            credential.kind === 'key'
              ? { use: await this.logins.admit(credential, end, isResumed), application: undefined }
              : await this.applications.admit(credential.cookie, credential.host, end);
          open.use = use;
          return { user: use.user, drvm: use.drvm, application };
        } catch (error) {
          end.abort(CLOSED);
          throw error;
        }
      },
      'session.describe': async ({ session }) => {
        const use = useOf(session);
        await use.refresh().catch(async (error: unknown) => {
          // A person who has just lost the account or the share is told that, not that there is no such DRVM.
          await this.credentials.checkNow(use.actor);
          throw sessions.get(session)?.end.signal.reason ?? error;
        });
        return use.drvm;
      },
      'session.wake': async ({ session }) => useOf(session).advanceStart(),
      'session.noteActivity': async ({ session }) => void useOf(session).noteActivity(),
      'session.invite': async ({ session, node, ticket }) => void (await useOf(session).invite(node, ticket)),
      'session.call': async ({ session, method, params }, { body, signal }) => {
        const reply = await useOf(session).call(method, params as object, {
          body,
          signal,
          timeoutMs: Number.POSITIVE_INFINITY,
        });
        return withBody(reply.result, reply.body);
      },
      'session.close': async ({ session }) => {
        sessions.get(session)?.end.abort(CLOSED);
        sessions.delete(session);
      },
    };
  }
}
