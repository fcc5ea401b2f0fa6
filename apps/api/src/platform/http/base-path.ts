import type { IncomingMessage } from 'node:http';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { isOwnPath } from './own-paths.js';

/** Requests that came below the path at which a reverse proxy shows DRVS. */
const below = new WeakMap<IncomingMessage, string>();

/** To which paths of the host a browser's cookie belongs: other services of the same host have no business with it. */
export const cookiePath = (request: IncomingMessage): string => below.get(request) ?? '/';

/**
 * DRVS stands below `basePath` of its host, such as /drvs: that is taken off before any route is matched, of WebSockets
 * too. Some reverse proxies take it off themselves: what comes without it from a proxy that is trusted was asked for below
 * it all the same. The API responds without it as well, for agents and the command line on the same machine; pages are sent
 * to where they are.
 */
export function serveBelow(fastify: FastifyInstance, basePath: string, trustsProxy: boolean): void {
  const takeOff = (request: IncomingMessage): void => {
    const { url = '/', headers } = request;
    const rest = url.slice(basePath.length);
    if (url.startsWith(basePath) && /^([/?]|$)/.test(rest)) {
      request.url = rest.startsWith('/') ? rest : `/${rest}`;
    } else if (!trustsProxy || headers['x-forwarded-for'] === undefined) return;
    below.set(request, basePath);
  };
  // Before all listeners, whichever take each other's place until the server listens.
  const { server } = fastify;
  const emit = server.emit.bind(server) as (event: string, ...values: unknown[]) => boolean;
  server.emit = (event: string, ...values: unknown[]): boolean => {
    if (event === 'request' || event === 'upgrade') takeOff(values[0] as IncomingMessage);
    return emit(event, ...values);
  };
  fastify.addHook('onRequest', async (request, reply) => {
    if (below.has(request.raw) || isOwnPath(request.url)) return;
    await reply.redirect(`${basePath}${request.url}`, 307);
  });
}

/** The portal's URL as this client reached it, without a trailing slash. */
export const portalUrlOf = ({ protocol, host, raw }: FastifyRequest): string =>
  `${protocol}://${host}${below.get(raw) ?? ''}`;
