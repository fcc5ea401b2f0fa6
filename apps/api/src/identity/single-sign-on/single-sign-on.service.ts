import { DrvsError } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import * as oidc from 'openid-client';
import { z } from 'zod';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database } from '../../platform/database/database.js';
import type { IdentityProvider } from '../../platform/settings/settings.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { AuthService, type SignedIn } from '../auth/auth.service.js';
import { knownPerson } from './known-person.js';

const SEALED_FOR = 'sign-in';
/** Who takes longer to type a password begins again. */
export const BEGUN_FOR_MS = 15 * 60_000;
const ANSWER_WITHIN_S = 10;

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
    private readonly database: Database,
    private readonly auth: AuthService,
  ) {}

  /** What stands on its button; null where people sign in by passwords alone. */
  async label(): Promise<string | null> {
    return (await this.settings.get('signIn.provider'))?.label ?? null;
  }

  /** @returns where the browser goes now, and what it brings back in a cookie */
  async begin(redirectUri: string, next: string): Promise<{ url: string; begun: string }> {
    const { configuration } = await this.#provider();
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
      scope: 'openid profile email',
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
  async finish(came: URL, begun: string, address: string): Promise<SignedIn & { next: string }> {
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
    const { iss, sub, [provider.claim]: told } = tokens.claims()!;
    const name = told ?? (await oidc.fetchUserInfo(configuration, tokens.access_token, sub))[provider.claim];
    if (typeof name !== 'string')
      throw new DrvsError('NotAllowed', `the identity provider returned no ${provider.claim} claim`, {
        hint: 'A supra-administrator can choose another claim in the setting signIn.provider.',
      });
    const person = { subject: `${iss}|${sub}`, name: name.toLowerCase() };
    const user = await this.database
      .system((tx) => knownPerson(tx, person, provider.newcomersTo))
      .catch(async (error: unknown) => {
        if (error instanceof DrvsError)
          await this.auth.recordFailedLogin(person.name, null, { address, by: iss, reason: error.message });
        throw error;
      });
    return { ...(await this.auth.signIn(user, { address, by: iss })), next };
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

function discover({ issuer, clientId, clientSecret }: IdentityProvider): Promise<oidc.Configuration> {
  const url = new URL(issuer);
  return oidc.discovery(url, clientId, clientSecret, clientSecret === undefined ? oidc.None() : undefined, {
    timeout: ANSWER_WITHIN_S,
    // The setting takes it for this very machine only.
    execute: url.protocol === 'http:' ? [oidc.allowInsecureRequests] : [],
  });
}
