import type { Server } from 'node:http';
import Provider from 'oidc-provider';
import { freePort } from './ports.js';

/** An institution's identity provider, which takes whatever name is typed for true. */
export async function startIdentityProvider(
  redirectUri: string,
  clientAuthMethods = ['client_secret_basic', 'client_secret_post'],
  /** As Shibboleth and Authelia do: the client is held to client_secret_basic, whatever methods are listed. */
  isStrict = false,
) {
  /** By name. Like the rest of the profile, they are in the UserInfo response only. */
  const groups = new Map<string, string[]>();
  /** By name: further claims, such as those that Entra ID sends in place of the groups. */
  const otherClaims = new Map<string, object>();
  const clientId = 'drvs';
  const clientSecret = 'a secret of the two';
  // Its address is part of what it signs: it is known only once somebody listens there.
  const port = await freePort();
  const issuer = `http://127.0.0.1:${port}`;
  const provider = new Provider(issuer, {
    clients: [{ client_id: clientId, client_secret: clientSecret, redirect_uris: [redirectUri] }],
    clientAuthMethods,
    claims: { openid: ['sub'], profile: ['preferred_username', 'name'], groups: ['groups', 'hasgroups'] },
    findAccount: (_, id) => ({
      accountId: id,
      claims: async () => ({
        sub: `person-${id}`,
        preferred_username: id,
        name: `Dr. ${id}`,
        groups: groups.get(id),
        ...otherClaims.get(id),
      }),
    }),
    cookies: { keys: ['only for tests'] },
  });
  let refusals = 0;
  provider.use(async (context, next) => {
    if (!isStrict || context.path !== '/token' || context.get('authorization')) return next();
    refusals++;
    Object.assign(context, { status: 401, body: { error: 'invalid_client' } });
  });
  const server = await new Promise<Server>((resolve) => {
    const listening: Server = provider.listen(port, '127.0.0.1', () => resolve(listening));
  });
  const stop = () =>
    new Promise((resolve) => {
      server.close(resolve);
      server.closeAllConnections();
    });
  return { issuer, clientId, clientSecret, groups, otherClaims, refusals: () => refusals, stop };
}
