import { DrvsError } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import * as oidc from 'openid-client';
import { z } from 'zod';
import { SecretBox } from '../../platform/config/secret-box.js';
import type { IdentityProvider } from '../../platform/settings/settings.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { type Client, type SignedIn, SignInService } from '../auth/sign-in.service.js';
import { Admissions } from './admission.service.js';
import { claimOf, personOf } from './claims.js';

const SEALED_FOR = 'sign-in';
/** Who takes longer to type a password begins again. */
export const BEGUN_FOR_MS = 15 * 60_000;
const RESPONSE_TIMEOUT_S = 10;

/** What the browser keeps, sealed, while its person is with the provider. */
const Begun = z.object({
  state: z.string(),
  nonce: z.string(),
  verifier: z.string(),
  next: z.string(),
  untilMs: z.number(),
});

/**
 * Sign-in by the institution's identity provider: OpenID Connect's authorization code flow, with PKCE (RFC 7636), state
 * and nonce. Nothing is kept here between its two halves.
 */
@Injectable()
export class SingleSignOn {
  /** What the provider says of itself, for as long as the setting is the same. */
  #discovered: { key: string; clients: Promise<oidc.Configuration[]> } | null = null;

  constructor(
    private readonly settings: SettingsService,
    private readonly secrets: SecretBox,
    private readonly signIns: SignInService,
    private readonly admissions: Admissions,
  ) {}

  /** What stands on its button; null where people sign in by passwords alone. */
  async label(): Promise<string | null> {
    return (await this.settings.get('signIn.provider'))?.label ?? null;
  }

  /** @returns where the browser goes now, and what it brings back in a cookie */
  async begin(redirectUri: string, next: string): Promise<{ url: string; begun: string }> {
    const { provider, clients } = await this.#provider();
    const verifier = oidc.randomPKCECodeVerifier();
    const kept = {
      state: oidc.randomState(),
      nonce: oidc.randomNonce(),
      verifier,
      next,
      untilMs: Date.now() + BEGUN_FOR_MS,
    };
    const url = oidc.buildAuthorizationUrl(clients[0]!, {
      redirect_uri: redirectUri,
      scope: `openid profile email ${provider.scopes}`.trim(),
      code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
      state: kept.state,
      nonce: kept.nonce,
    });
    const begun = Buffer.from(this.secrets.seal(Buffer.from(JSON.stringify(kept)), SEALED_FOR));
    return { url: url.href, begun: begun.toString('base64url') };
  }

  /**
   * @param came the address at which the browser came back, as it saw it
   * @throws DrvsError NotAllowed when the person is not to come in; what else is thrown is the provider's or the browser's
   */
  async finish(came: URL, begun: string, client: Client): Promise<SignedIn & { next: string }> {
    const opened = this.secrets.open(Buffer.from(begun, 'base64url'), SEALED_FOR);
    const { state, nonce, verifier, next, untilMs } = Begun.parse(JSON.parse(opened.toString('utf8')));
    if (Date.now() > untilMs) throw new DrvsError('NotAuthenticated', 'the sign-in took too long');
    const { provider, clients } = await this.#provider();
    const tokens = await withAcceptedClient(clients, (accepted) =>
      oidc.authorizationCodeGrant(accepted, came, {
        pkceCodeVerifier: verifier,
        expectedState: state,
        expectedNonce: nonce,
        idTokenExpected: true,
      }),
    );
    const configuration = clients[0]!;
    const token = tokens.claims()!;
    const needed = [provider.claim, ...(provider.groups.length > 0 ? [provider.groupsClaim] : [])];
    const isComplete = needed.every((claim) => claimOf(token, claim) !== undefined);
    const more =
      isComplete || configuration.serverMetadata().userinfo_endpoint === undefined
        ? {}
        : await oidc.fetchUserInfo(configuration, tokens.access_token, token.sub);
    const person = personOf({ ...more, ...token }, provider);
    const user = await this.admissions.admit(person, provider, { address: client.address, by: token.iss });
    return { ...(await this.signIns.signIn(user, 'oidc', client, token.iss)), next };
  }

  async #provider(): Promise<{ provider: IdentityProvider; clients: oidc.Configuration[] }> {
    const provider = await this.settings.get('signIn.provider');
    if (provider === null) throw new DrvsError('NotFound', 'single sign-on is not configured');
    const key = JSON.stringify(provider);
    if (this.#discovered?.key !== key) this.#discovered = { key, clients: discover(provider) };
    const { clients } = this.#discovered;
    try {
      return { provider, clients: await clients };
    } catch (error) {
      this.#discovered = null;
      throw error;
    }
  }
}

/** @returns a client for each way to send the secret, in the order in which they are tried */
function discover(provider: IdentityProvider): Promise<oidc.Configuration[]> {
  const url = new URL(provider.issuer);
  const clients = clientAuthentications(provider).map((method) =>
    oidc.discovery(url, provider.clientId, provider.clientSecret, method, {
      timeout: RESPONSE_TIMEOUT_S,
      // The setting takes it for this very machine only.
      execute: url.protocol === 'http:' ? [oidc.allowInsecureRequests] : [],
    }),
  );
  return Promise.all(clients);
}

function clientAuthentications({ clientSecret, clientAuth }: IdentityProvider): oidc.ClientAuth[] {
  if (clientSecret === undefined) return [oidc.None()];
  const [post, basic] = [oidc.ClientSecretPost(clientSecret), oidc.ClientSecretBasic(clientSecret)];
  if (clientAuth !== 'auto') return [clientAuth === 'client_secret_post' ? post : basic];
  // A provider that lists no methods supports basic (OpenID Connect Discovery 1.0, section 3).
  const listed: oidc.ClientAuth = (server, ...request) =>
    (server.token_endpoint_auth_methods_supported?.includes('client_secret_post') ? post : basic)(
      server,
      ...request,
    );
  // Shibboleth and Authelia list both, but hold a client to the one that it registered.
  return [listed, basic];
}

/** The provider has not accepted the client, so the code is still unused (RFC 6749, section 5.2). */
const isClientRefused = (error: unknown): boolean =>
  error instanceof oidc.WWWAuthenticateChallengeError ||
  (error instanceof oidc.ResponseBodyError && error.error === 'invalid_client');

/** Moves the client that the provider accepts to the front, for the next sign-in. */
async function withAcceptedClient<T>(
  clients: oidc.Configuration[],
  request: (client: oidc.Configuration) => Promise<T>,
): Promise<T> {
  const [first, second] = clients;
  try {
    return await request(first!);
  } catch (error) {
    if (second === undefined || !isClientRefused(error)) throw error;
    const response = await request(second);
    clients.splice(0, 2, second, first!);
    return response;
  }
}
