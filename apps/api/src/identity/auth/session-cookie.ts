/**
 * Applications are other people's pages, and may be on the portal's site. They can send requests with its cookie, and set
 * cookies for a parent domain, which would sign their visitor in as somebody else.
 */

import type { IncomingMessage } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { cookiePairs, isFromOtherPage } from '../../platform/http/browser-requests.js';
import { SESSION_COOKIE } from './auth.service.js';

/** Browsers let only the host itself set a cookie with this prefix, and only over HTTPS. */
const HOST_SESSION_COOKIE = `__Host-${SESSION_COOKIE}`;

/**
 * Leaves a request only a session cookie that the portal has set, and that the portal's own page has sent.
 * @param hasNeighbours whether applications have a domain, and so may share a parent with the portal
 */
export function guardSessionCookie(request: IncomingMessage, hasNeighbours: boolean): void {
  const { headers } = request;
  if (!headers.cookie?.includes(SESSION_COOKIE)) return;
  const isBrowser = headers['sec-fetch-site'] !== undefined || headers.origin !== undefined;
  const isLocal = /^(localhost|127\.0\.0\.1|\[::1\])(:|$)/.test(
    String(headers['x-forwarded-host'] ?? headers.host),
  );
  const isForeign = isFromOtherPage(request);
  if (!isForeign && !(hasNeighbours && isBrowser && !isLocal)) return;
  const pairs = cookiePairs(headers.cookie);
  const own = isForeign ? [] : pairs.filter((pair) => pair.startsWith(`${HOST_SESSION_COOKIE}=`));
  const others = pairs.filter((pair) => !pair.includes(SESSION_COOKIE));
  headers.cookie = [...own.map((pair) => pair.slice('__Host-'.length)), ...others].join('; ');
}

/** Sets and clears the second cookie wherever the first one is. */
export function mirrorSessionCookie(fastify: FastifyInstance): void {
  fastify.addHook('onSend', (_request, reply, payload, done) => {
    const line = [reply.getHeader('set-cookie') ?? []]
      .flat()
      .map(String)
      .find((each) => each.startsWith(`${SESSION_COOKIE}=`));
    if (line)
      reply.header('set-cookie', `__Host-${line.replace(/; (Path=[^;]*|Secure)/g, '')}; Path=/; Secure`);
    done(null, payload);
  });
}
