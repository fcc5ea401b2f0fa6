/** What the CLI trusts instead of the system's authorities, and what it says when a server fails that test. */
import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import type { Trust } from '@drvs/client/node';
import { parseFingerprint } from '@drvs/contracts';
import { Failure, usage } from '../failure.js';

const MAX_CA_BYTES = 1024 * 1024;

export interface TrustOptions {
  fingerprint?: string;
  /** A file. */
  ca?: string;
}

export function trustOf({ fingerprint, ca }: TrustOptions): Trust | undefined {
  if (fingerprint !== undefined && ca !== undefined)
    throw usage('a fingerprint and a file of authorities are both given', 'Give one of them.');
  if (ca !== undefined) return { ca: readAuthorities(ca) };
  if (fingerprint === undefined) return undefined;
  const parsed = parseFingerprint(fingerprint);
  if (parsed !== null) return { fingerprint: parsed };
  throw usage(
    `"${fingerprint}" is not a fingerprint`,
    'It is `sha256:` and 64 hexadecimal digits, as `drvs authority` prints it.',
  );
}

/** Only the certificates: a key in the same file is not copied into the configuration. */
function readAuthorities(path: string): string {
  let bytes: Buffer;
  try {
    if (statSync(path).size > MAX_CA_BYTES) throw new Error('it is larger than 1 MiB');
    bytes = readFileSync(path);
  } catch (error) {
    throw usage(`${path} cannot be read: ${(error as Error).message}`);
  }
  try {
    const isDer = bytes[0] === 0x30 && bytes[1] === 0x82;
    // PEM is ASCII, so this reads UTF-16 too.
    const blocks = isDer
      ? null
      : bytes
          .toString('latin1')
          .replaceAll('\0', '')
          .replaceAll(/\r\n?/g, '\n')
          .match(/-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g);
    return (blocks ?? [bytes]).map((block) => new X509Certificate(block).toString()).join('');
  } catch {
    throw usage(
      `${path} holds no certificate, or a damaged one`,
      "Name the authority's certificate, in PEM or DER.",
    );
  }
}

const HINTS: [RegExp, string][] = [
  [
    /SELF_SIGNED|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|^CERT_(UNTRUSTED|SIGNATURE)/,
    'Ask an administrator for the output of `drvs authority`, then run `drvs login URL --fingerprint sha256:…`; or name the authority with --ca FILE.',
  ],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/,
    'Check the clock of this machine; if it is right, the certificate must be renewed.',
  ],
  [/^ERR_TLS_CERT_ALTNAME/, 'Use a name from the certificate, or `drvs login URL --fingerprint sha256:…`.'],
  [
    /^(EPROTO$|ERR_SSL_)/,
    'The server may not serve TLS on this port: check whether its URL begins with http://.',
  ],
];

/** @returns null for an error that is not about TLS */
export function tlsFailure(url: string, error: unknown): Failure | null {
  const { name, code = '', message, hint: own } = error as NodeJS.ErrnoException & { hint?: string };
  // By name: its class would load TLS for every command.
  if (name === 'UntrustedApi') return new Failure('TlsFailed', message, { hint: own });
  const hint = HINTS.find(([codes]) => codes.test(code))?.[1];
  if (hint === undefined) return null;
  return new Failure('TlsFailed', `no secure connection to ${url}: ${message.trim()}`, {
    hint,
    cause: error,
  });
}
