import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import { cookiePairs } from '../../platform/http/browser-requests.js';

const HOP_BY_HOP = /^(connection|keep-alive|proxy-.*|te|trailer|upgrade|expect)$/;
/** With these a response could affect other origins of its site or host, or stay in a shared cache. */
const WITHHELD =
  /^(clear-site-data|alt-svc|strict-transport-security|access-control-.*|x-accel-.*|transfer-encoding)$/;
const OWN_COOKIE = /^[^;]*drvs_(session|app)/i;

const without = (headers: IncomingHttpHeaders, ...patterns: RegExp[]): OutgoingHttpHeaders =>
  Object.fromEntries(
    Object.entries(headers).filter(([name]) => !patterns.some((pattern) => pattern.test(name))),
  );

/** An application never sees a credential of DRVS. */
export function requestHeaders(headers: IncomingHttpHeaders, isSecure: boolean): OutgoingHttpHeaders {
  const cookie = cookiePairs(headers.cookie)
    .filter((pair) => !OWN_COOKIE.test(pair))
    .join('; ');
  const passed = without(headers, HOP_BY_HOP, /^(cookie|forwarded|x-forwarded-.*|x-real-ip)$/);
  if (/^Bearer +drvs_/i.test(headers.authorization ?? '')) delete passed.authorization;
  return { ...passed, ...(cookie && { cookie }), 'x-forwarded-proto': isSecure ? 'https' : 'http' };
}

/** Its cookies stay on its own host, and no other page can frame it. */
export function responseHeaders(headers: IncomingHttpHeaders): OutgoingHttpHeaders {
  const cookies = (headers['set-cookie'] ?? []).filter((line) => !OWN_COOKIE.test(line));
  const caching = (headers['cache-control'] ?? '')
    .split(/\s*,\s*/)
    .filter((rule) => !/^(public|private|s-maxage|$)/i.test(rule));
  return {
    ...without(headers, HOP_BY_HOP, WITHHELD),
    'set-cookie': cookies.map((line) => line.replace(/;\s*domain\s*=[^;]*/gi, '')),
    'cache-control': ['private', ...caching].join(', '),
    'content-security-policy': [headers['content-security-policy'] ?? [], "frame-ancestors 'self'"]
      .flat()
      .join(', '),
  };
}
