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
  #discovered: { key: string; configuration: Promise<oidc.Configuration> } | null = null;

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
    const { provider, configuration } = await this.#provider();
    const verifier = oidc.randomPKCECodeVerifier();
    const kept = {
      state: oidc.randomState(),
      nonce: oidc.randomNonce(),
      verifier,
      next,
      untilMs: Date.now() + BEGUN_FOR_MS,
    };
    const url = oidc.buildAuthorizationUrl(configuration, {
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
    const { provider, configuration } = await this.#provider();
    const tokens = await oidc.authorizationCodeGrant(configuration, came, {
      pkceCodeVerifier: verifier,
      expectedState: state,
      expectedNonce: nonce,
      idTokenExpected: true,
    });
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

  async #provider(): Promise<{ provider: IdentityProvider; configuration: oidc.Configuration }> {
    const provider = await this.settings.get('signIn.provider');
    if (provider === null) throw new DrvsError('NotFound', 'single sign-on is not configured');
    const key = JSON.stringify(provider);
    if (this.#discovered?.key !== key) this.#discovered = { key, configuration: discover(provider) };
    const { configuration } = this.#discovered;
    try {
      return { provider, configuration: await configuration };
    } catch (error) {
      this.#discovered = null;
      throw error;
    }
  }
}

function discover(provider: IdentityProvider): Promise<oidc.Configuration> {
  const url = new URL(provider.issuer);
  return oidc.discovery(url, provider.clientId, provider.clientSecret, clientAuthentication(provider), {
    timeout: RESPONSE_TIMEOUT_S,
    // The setting takes it for this very machine only.
    execute: url.protocol === 'http:' ? [oidc.allowInsecureRequests] : [],
  });
}

function clientAuthentication({ clientSecret, clientAuth }: IdentityProvider): oidc.ClientAuth {
  if (clientSecret === undefined) return oidc.None();
  return (server, ...request) => {
    // A provider that lists no methods supports basic (OpenID Connect Discovery 1.0, section 3).
    const offersPost = server.token_endpoint_auth_methods_supported?.includes('client_secret_post');
    const usesPost = clientAuth === 'auto' ? offersPost : clientAuth === 'client_secret_post';
    return (usesPost ? oidc.ClientSecretPost : oidc.ClientSecretBasic)(clientSecret)(server, ...request);
  };
}
