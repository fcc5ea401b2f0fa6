import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { createRemoteJWKSet, exportJWK, generateKeyPair, jwtVerify, SignJWT } from 'jose';

const CLAIM = 'https://purl.imsglobal.org/spec/lti/claim/';
const MEMBERSHIP = 'http://purl.imsglobal.org/vocab/lis/v2/membership';
const PATHS = {
  moodle: { auth: '/mod/lti/auth.php', token: '/mod/lti/token.php', keys: '/mod/lti/certs.php' },
  canvas: {
    auth: '/api/lti/authorize_redirect',
    token: '/login/oauth2/token',
    keys: '/api/lti/security/jwks',
  },
};
const PAGE_SIZE = 2;

export interface PlatformUser {
  id: string;
  role?: string;
  name?: string;
  email?: string;
  username?: string;
  status?: string;
}

const form = (action, fields) =>
  `<form method="post" action="${action}">${Object.entries(fields)
    .map(([name, value]) => `<input type="hidden" name="${name}" value="${value}">`)
    .join('')}</form><script>document.forms[0].submit()</script>`;

/**
 * A learning platform on loopback that differs as the two do. Moodle has short role names in rosters, user names, and a
 * query in its gradebook's URLs. Canvas has one issuer for all sites, and lists several relations in its Link header.
 */
export async function startLtiPlatform(kind: 'moodle' | 'canvas', toolUrl: string) {
  const { publicKey, privateKey } = await generateKeyPair('RS256');
  const toolKeys = createRemoteJWKSet(new URL(`${toolUrl}/api/v1/lti/keys`));
  const isMoodle = kind === 'moodle';
  const query = isMoodle ? '?type_id=1' : '';
  const server = createServer(async (request, response) => {
    const [status, body = '', headers = {}] = await respond(request).catch((error) => [400, String(error)]);
    const type = typeof body === 'string' ? 'text/html' : 'application/json';
    response.writeHead(status, { 'content-type': type, ...headers });
    response.end(typeof body === 'string' ? body : JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  // To a browser, this is another site than the tool's 127.0.0.1.
  const url = `http://localhost:${server.address().port}`;
  const platform = {
    url,
    issuer: isMoodle ? url : 'https://canvas.instructure.com',
    clientId: `${kind}-client`,
    /** By course. */
    people: {} as Record<string, PlatformUser[]>,
    lineItems: [],
    scores: [],
    /** Requests whose URL matches get a 503. */
    down: null as RegExp | null,
    /** Replaces the origin of a roster's next page. */
    nextOrigin: url,
    loginParameters: (user: string, course: string) => ({
      iss: platform.issuer,
      client_id: platform.clientId,
      target_link_uri: `${toolUrl}/api/v1/lti/launch`,
      login_hint: user,
      lti_message_hint: course,
    }),
    /** The form that it has the browser post to the tool. */
    async authorize(asked: URLSearchParams, { claims = {}, key = privateKey } = {}) {
      const fixed = ['scope', 'response_type', 'response_mode', 'prompt', 'client_id', 'redirect_uri'];
      const expected = `openid id_token form_post none ${platform.clientId} ${toolUrl}/api/v1/lti/launch`;
      if (fixed.map((name) => asked.get(name)).join(' ') !== expected)
        throw new Error(`invalid_request ${asked}`);
      const course = asked.get('lti_message_hint');
      const user = platform.people[course].find(({ id }) => id === asked.get('login_hint'));
      const iat = Math.floor(Date.now() / 1000);
      const id_token = await new SignJWT({
        iss: platform.issuer,
        aud: platform.clientId,
        sub: user.id,
        iat,
        exp: iat + 60,
        nonce: asked.get('nonce'),
        name: user.name,
        email: user.email ?? '',
        [`${CLAIM}message_type`]: 'LtiResourceLinkRequest',
        [`${CLAIM}version`]: '1.3.0',
        [`${CLAIM}deployment_id`]: '1',
        [`${CLAIM}resource_link`]: { id: '7' },
        [`${CLAIM}context`]: { id: course, title: `Course ${course}` },
        [`${CLAIM}roles`]: [`${MEMBERSHIP}#${user.role ?? 'Learner'}`],
        ...(isMoodle ? { [`${CLAIM}ext`]: { user_username: user.username } } : { azp: platform.clientId }),
        'https://purl.imsglobal.org/spec/lti-nrps/claim/namesroleservice': {
          context_memberships_url: `${url}/members/${course}`,
        },
        'https://purl.imsglobal.org/spec/lti-ags/claim/endpoint': {
          lineitems: `${url}/items/${course}${query}`,
        },
        ...claims,
      })
        .setProtectedHeader({ alg: 'RS256', kid: 'one' })
        .sign(key);
      return { id_token, state: asked.get('state') };
    },
    stop() {
      server.closeAllConnections();
      server.close();
    },
  };

  async function respond(request) {
    const { pathname, searchParams } = new URL(request.url, url);
    const body = await text(request);
    const [, service, course, item, scores] = pathname.split('/');
    if (platform.down?.test(request.url)) return [503];
    // The pages that a browser sees: a course's link, and the same in a frame.
    if (service === 'click')
      return [200, form(`${toolUrl}/api/v1/lti/login`, platform.loginParameters(item, course))];
    if (service === 'framed') return [200, `<iframe src="/click/${course}/${item}" width="600"></iframe>`];
    if (pathname === PATHS[kind].auth)
      return [200, form(searchParams.get('redirect_uri'), await platform.authorize(searchParams))];
    if (pathname === PATHS[kind].keys)
      return [200, { keys: [{ ...(await exportJWK(publicKey)), kid: 'one' }] }];
    if (pathname === PATHS[kind].token) {
      const asked = new URLSearchParams(body);
      const { clientId } = platform;
      const expected = { subject: clientId, audience: url + pathname, requiredClaims: ['jti', 'iat', 'exp'] };
      await jwtVerify(asked.get('client_assertion'), toolKeys, expected);
      return [200, { access_token: btoa(asked.get('scope')), token_type: 'Bearer', expires_in: 3600 }];
    }
    const scope = service === 'members' ? 'contextmembership.readonly' : scores ? 'score' : 'lineitem';
    if (!atob(request.headers.authorization?.slice(7) ?? '').includes(`/scope/${scope}`)) return [401];
    if (service === 'members') return members(course, Number(searchParams.get('from')));
    if (isMoodle && !searchParams.has('type_id')) return [403];
    if (request.method === 'GET')
      return [
        200,
        platform.lineItems.filter(({ resourceId }) => resourceId === searchParams.get('resource_id')),
      ];
    if (
      request.headers['content-type'] !== `application/vnd.ims.lis.v${scores ? '1.score' : '2.lineitem'}+json`
    )
      return [400];
    const sent = JSON.parse(body);
    if (!scores) {
      platform.lineItems.push({ ...sent, id: `${url}/items/${course}/${platform.lineItems.length}${query}` });
      return [201, platform.lineItems.at(-1)];
    }
    if (!platform.people[course].some(({ id }) => id === sent.userId))
      return [422, { errors: 'not a student' }];
    platform.scores.push({ ...sent, label: platform.lineItems[item].label });
    return [200];
  }

  function members(course, from) {
    const all = platform.people[course];
    const page = all.slice(from, from + PAGE_SIZE).map(({ id, role = 'Learner', username, ...profile }) => ({
      status: 'Active',
      ...profile,
      name: isMoodle ? profile.name?.replaceAll('&', '&amp;') : profile.name,
      user_id: id,
      ...(isMoodle ? { roles: [role], ext_user_username: username } : { roles: [`${MEMBERSHIP}#${role}`] }),
    }));
    const links = isMoodle ? [] : [`<${url}/members/${course}?from=${from}>; rel="current"`];
    if (from + PAGE_SIZE < all.length)
      links.push(`<${platform.nextOrigin}/members/${course}?from=${from + PAGE_SIZE}>; rel="next"`);
    return [200, { context: { id: course }, members: page }, { link: links.join(',') }];
  }

  return platform;
}

/** A person's browser during a launch. It keeps cookies, and follows no redirect. */
export function ltiBrowser(toolUrl: string) {
  const jar = new Map<string, string>();
  const cookie = () => [...jar].map((pair) => pair.join('=')).join('; ');
  async function post(path, fields, headers = {}) {
    const response = await fetch(`${toolUrl}/api/v1/lti/${path}`, {
      method: 'POST',
      body: new URLSearchParams(fields),
      headers: { cookie: cookie(), ...headers },
      redirect: 'manual',
    });
    for (const [, name, value] of response.headers.getSetCookie().map((line) => /^(.*?)=(.*?);/.exec(line)))
      value ? jar.set(name, value) : jar.delete(name);
    return response;
  }
  const get = async (path) =>
    (await fetch(`${toolUrl}/api/v1${path}`, { headers: { cookie: cookie() } })).json();
  const go = async (path, fields = {}) => (await post(path, fields)).headers.get('location');
  const formOf = async (platform, user, course, options?) =>
    platform.authorize(
      new URL(await go('login', platform.loginParameters(user, course))).searchParams,
      options,
    );
  return {
    jar,
    cookie,
    post,
    go,
    formOf,
    click: async (platform, user, course, options?) =>
      go('launch', await formOf(platform, user, course, options)),
    ticket: () => jar.get('__Host-drvs_lti'),
    get,
    name: async () => (await get('/auth/me')).name,
  };
}
