/**
 * A direct link: a TLS connection for bulk data, which a container or an agent opens to a gateway or an API process.
 * Both ends prove a pre-shared key that was sent on the agent's channel, and that is valid once.
 */

import { z } from 'zod';

export const LinkTicket = z.object({
  /** On the API's host. */
  port: z.int().min(1).max(65_535),
  identity: z.uuid(),
  key: z.hex().length(64),
});
export type LinkTicket = z.infer<typeof LinkTicket>;

/** OpenSSL takes external pre-shared keys only with SHA-256. */
export const LINK_TLS = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;

export const LINK_PING = 'link.ping';
export const LINK_PING_EVERY_MS = 5_000;
/** Either end closes a link that has been silent for this long. */
export const LINK_SILENCE_MS = 30_000;
