import type { IncomingMessage } from 'node:http';

export const cookiePairs = (header = ''): string[] => header.split(/;\s*/).filter(Boolean);

/** A link that a person follows. It changes nothing by itself, and the other page cannot read its response. */
export const isNavigation = ({ method, headers }: IncomingMessage): boolean =>
  method === 'GET' && headers['sec-fetch-dest'] === 'document';

export const isFromOtherPage = (request: IncomingMessage): boolean =>
  ['same-site', 'cross-site'].includes(String(request.headers['sec-fetch-site'])) && !isNavigation(request);
