import { z } from 'zod';

const MAX_PORTS = 10_000;
const FORM = /^https:\/\/(\*\.)?([a-z0-9-]+(?:\.[a-z0-9-]+)+)(?::(\d{1,5})(?:-(\d{1,5}))?)?\/?$/;

/** Each application gets a name below `hostname`; or with `lastPort`, a port of that host. */
export interface ApplicationsUrl {
  hostname: string;
  port: number;
  lastPort?: number;
}

export const ApplicationsUrl = z.string().transform((text, context): ApplicationsUrl => {
  const [, star, hostname = '', first = '443', last] = FORM.exec(text.toLowerCase()) ?? [];
  const [port, lastPort] = [Number(first), Number(last ?? first)];
  const isInRange = port > 0 && port <= lastPort && lastPort < Math.min(65_536, port + MAX_PORTS);
  if (isInRange && Boolean(star) !== Boolean(last)) return { hostname, port, ...(last && { lastPort }) };
  context.addIssue(`must be https://*.DOMAIN, or https://HOST:FIRST-LAST with at most ${MAX_PORTS} ports`);
  return z.NEVER;
});
