import type { IncomingHttpHeaders } from 'node:http';
import { valueOr } from '@drvs/contracts';

/** A page of another origin would carry this origin's cookie along; programs send no Origin. */
export function isOwnOrigin(headers: IncomingHttpHeaders): boolean {
  const { origin } = headers;
  if (origin === undefined) return true;
  const hosts = [headers.host, headers['x-forwarded-host']];
  return valueOr(() => hosts.includes(new URL(String(origin)).host), false);
}
