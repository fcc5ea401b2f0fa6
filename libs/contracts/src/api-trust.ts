/** How agents and the command line recognise the API of their cluster: by the public key of its authority. */

/** A client that asks for this name (SNI) gets the cluster's own certificate, also where the site has one. */
export const PINNED_SERVER_NAME = 'api.drvs.invalid';

const PREFIX = 'sha256:';

/** `sha256:<64 hex digits>`; null unless the text is such a digest, with or without the prefix and colons. */
export function parseFingerprint(text: string): string | null {
  const digits = text.trim().toLowerCase().replace(PREFIX, '').replaceAll(':', '');
  return /^[0-9a-f]{64}$/.test(digits) ? `${PREFIX}${digits}` : null;
}

export const joinToken = (secret: string, fingerprint: string | null): string =>
  fingerprint === null ? secret : `${secret}.${fingerprint.slice(PREFIX.length)}`;

/** @returns null when the fingerprint after the dot is cut off or malformed */
export function parseJoinToken(token: string): { secret: string; fingerprint: string | null } | null {
  const dot = token.indexOf('.');
  if (dot < 0) return { secret: token, fingerprint: null };
  const fingerprint = parseFingerprint(token.slice(dot + 1));
  return fingerprint === null ? null : { secret: token.slice(0, dot), fingerprint };
}

/** @param host a name or an address, as in a URL or as a socket reports it */
export const isLoopback = (host: string): boolean =>
  /^(localhost|::1|\[::1\]|(::ffff:)?127(\.\d{1,3}){3})$/i.test(host);

/** Whether secrets sent to this URL would cross a network unencrypted. */
export function isPlainBeyondLoopback(url: string): boolean {
  const { protocol, hostname } = new URL(url);
  return protocol === 'http:' && !isLoopback(hostname);
}
