import { DrvsError, isPlainBeyondLoopback, parseJoinToken } from '@drvs/contracts';
import type { AgentConfig } from '../config.js';

export interface ApiAddress {
  url: string;
  /** Of the authority that the API must prove before anything is sent; null: the system's authorities, or no TLS. */
  fingerprint: string | null;
}

/**
 * The setting wins over the join token, and the token over the fingerprint that was kept from the last connection.
 *
 * @throws DrvsError InvalidInput when a fingerprint is known and the URL would bypass it
 */
export function apiAddress(
  { apiUrl: url, apiFingerprint, enrolToken }: Pick<AgentConfig, 'apiUrl' | 'apiFingerprint' | 'enrolToken'>,
  kept?: string,
): ApiAddress {
  const fingerprint = apiFingerprint ?? parseJoinToken(enrolToken ?? '')?.fingerprint ?? kept ?? 'none';
  if (fingerprint === 'none') return { url, fingerprint: null };
  if (isPlainBeyondLoopback(url)) {
    throw new DrvsError('InvalidInput', `the cluster uses TLS, but ${url} does not; nothing was sent`, {
      field: 'DRVS_API_URL',
      hint: 'Change the URL to https://. DRVS_API_FINGERPRINT=none allows plain HTTP.',
    });
  }
  return { url, fingerprint: new URL(url).protocol === 'https:' ? fingerprint : null };
}
