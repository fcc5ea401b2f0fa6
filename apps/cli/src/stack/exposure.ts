/** Whom the API of `drvs up` serves, and how. Like the port, it stays until an option changes it. */
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { isLoopback } from '@drvs/contracts';
import { z } from 'zod';
import { usage } from '../failure.js';

/** The stack's own parts reach the API on 127.0.0.1. */
export const LISTEN_ADDRESSES = ['127.0.0.1', '0.0.0.0', '::'];

export const Exposure = z.object({
  listen: z.string().optional(),
  tls: z.boolean().optional(),
  tlsCert: z.string().optional(),
  tlsKey: z.string().optional(),
});
export type Exposure = z.infer<typeof Exposure>;

type Environment = Readonly<Record<string, string | undefined>>;

export function changedExposure(kept: Exposure | undefined, given: Exposure): Exposure | undefined {
  const { listen = kept?.listen, tls, tlsCert, tlsKey } = given;
  if (tlsCert !== undefined && tlsKey !== undefined && tls !== false)
    return { listen, tls: true, tlsCert: resolve(tlsCert), tlsKey: resolve(tlsKey) };
  if ((tlsCert ?? tlsKey) !== undefined)
    throw usage('--tls-cert and --tls-key need each other, and not --no-tls');
  if (tls !== undefined) return { listen, tls };
  if (listen === kept?.listen) return kept;
  // `--no-tls` holds only for the address that it was given with.
  return kept?.tls ? { ...kept, listen } : { listen };
}

const hostOf = (exposure: Exposure | undefined, env: Environment): string =>
  env.DRVS_LISTEN || exposure?.listen || '127.0.0.1';

const hasTls = (exposure: Exposure | undefined, env: Environment): boolean =>
  exposure?.tls ?? !isLoopback(hostOf(exposure, env));

export const exposureVariables = (exposure: Exposure | undefined, env: Environment) => ({
  HOST: hostOf(exposure, env),
  DRVS_TLS: hasTls(exposure, env) ? 'on' : 'off',
  DRVS_TLS_CERT: exposure?.tlsCert,
  DRVS_TLS_KEY: exposure?.tlsKey,
  DRVS_SSH_PORT: env.DRVS_SSH_PORT || '2222',
  DRVS_APPLICATIONS_URL: env.DRVS_APPLICATIONS_URL,
  DRVS_TLS_NAMES: env.DRVS_TLS_NAMES,
  DRVS_PLAIN_HTTP_FROM: env.DRVS_PLAIN_HTTP_FROM,
});

/** Null while it serves only plain HTTP on loopback. */
export function publicUrlOf(exposure: Exposure | undefined, port: number, env: Environment): string | null {
  const isLocal = isLoopback(hostOf(exposure, env));
  if (isLocal && !exposure?.tls) return null;
  return `${hasTls(exposure, env) ? 'https' : 'http'}://${isLocal ? 'localhost' : hostname()}:${port}`;
}
