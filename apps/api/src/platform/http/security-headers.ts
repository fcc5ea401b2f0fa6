import { randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { FastifyInstance } from 'fastify';
import helmet from 'helmet';
import { isOwnPath } from './own-paths.js';

/**
 * A new nonce for this request's page. The portal's server reads it from these request headers, Next.js from the first and
 * the root layout from the second, and puts it on its inline scripts. What a client sent in them is overwritten.
 */
function newNonce({ headers }: IncomingMessage): string {
  const nonce = randomBytes(16).toString('base64');
  headers['content-security-policy'] = `script-src 'nonce-${nonce}'`;
  headers['x-nonce'] = nonce;
  return `'nonce-${nonce}'`;
}

/** The portal's components write inline styles, so these are allowed. */
const PAGE_POLICY = {
  defaultSrc: ["'self'"],
  scriptSrc: ["'self'", newNonce],
  styleSrc: ["'self'", "'unsafe-inline'"],
  imgSrc: ["'self'", 'data:', 'blob:'],
  fontSrc: ["'self'", 'data:'],
  connectSrc: ["'self'"],
  workerSrc: ["'self'", 'blob:'],
  objectSrc: ["'none'"],
  baseUri: ["'self'"],
  formAction: ["'self'"],
  frameAncestors: ["'none'"],
};
/** The API's responses are data: should a browser take one for a page, that page may do nothing at all. */
const DATA_POLICY = { defaultSrc: ["'none'"], frameAncestors: ["'none'"] };

const headersWith = (directives: Record<string, (string | typeof newNonce)[]>): ReturnType<typeof helmet> =>
  helmet({
    contentSecurityPolicy: { useDefaults: false, directives },
    referrerPolicy: { policy: 'same-origin' },
    strictTransportSecurity: { maxAge: 15_552_000, includeSubDomains: false },
    xFrameOptions: { action: 'deny' },
  });

/**
 * Calls helmet directly: @fastify/helmet would build its middleware again for every request.
 * @param ownPage the one path of the API that is a page
 */
export function sendSecurityHeaders(fastify: FastifyInstance, ownPage: string): void {
  const ofPages = headersWith(PAGE_POLICY);
  const ofData = headersWith(DATA_POLICY);
  fastify.addHook('onRequest', ({ url, routeOptions, raw }, reply, done) => {
    const setHeaders = isOwnPath(url) && routeOptions.url !== ownPage ? ofData : ofPages;
    setHeaders(raw, reply.raw, (error) => done(error as Error | undefined));
  });
}
