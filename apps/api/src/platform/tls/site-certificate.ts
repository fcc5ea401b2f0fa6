import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { DrvsError } from '@drvs/contracts';
import { decodeText } from '@drvs/input/files';
import type { ServerIdentity } from '../certificates/authority.js';
import type { SiteFiles } from '../config/config.js';

const MAX_FILE_BYTES = 1024 * 1024;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g;

/** @throws DrvsError InvalidInput that names the file and the fault */
export async function readSiteCertificate(
  { certificateFile, keyFile }: SiteFiles,
  now = new Date(),
): Promise<ServerIdentity> {
  const certificates = parseCertificates(await readText(certificateFile, 'DRVS_TLS_CERT'), certificateFile);
  const key = parseKey(await readText(keyFile, 'DRVS_TLS_KEY'), keyFile);
  const own = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (own === undefined) {
    throw new DrvsError('InvalidInput', `${keyFile} is not the key of a certificate in ${certificateFile}`, {
      field: 'DRVS_TLS_KEY',
      hint: 'Use the key with which the certificate was requested.',
    });
  }
  const [from, to] = [own.validFromDate.toISOString(), own.validToDate.toISOString()];
  if (own.validToDate < now) {
    throw new DrvsError('InvalidInput', `the certificate in ${certificateFile} expired at ${to}`, {
      field: 'DRVS_TLS_CERT',
      hint: "Renew it. Until then, serve the cluster's own certificate: `drvs up --tls`; for an API that runs as a service, DRVS_TLS=on without the two files.",
    });
  }
  if (own.validFromDate > now) {
    throw new DrvsError('InvalidInput', `the certificate in ${certificateFile} is not valid before ${from}`, {
      field: 'DRVS_TLS_CERT',
      hint: 'Check the clock of this machine.',
    });
  }
  const chain = [own, ...certificates.filter((certificate) => certificate !== own)];
  const identity = {
    cert: chain.join(''),
    key: String(key.export({ type: 'pkcs8', format: 'pem' })),
    expiresAtMs: Math.min(...chain.map(({ validToDate }) => validToDate.getTime())),
  };
  try {
    createSecureContext(identity);
  } catch (cause) {
    throw new DrvsError('InvalidInput', `TLS cannot use ${certificateFile}: ${(cause as Error).message}`, {
      field: 'DRVS_TLS_CERT',
      hint: 'Request a certificate with an ECDSA key, or an RSA key of at least 2048 bits.',
    });
  }
  return identity;
}

async function readText(path: string, field: string): Promise<string> {
  try {
    const found = await stat(path);
    if (!found.isFile() || found.size > MAX_FILE_BYTES) throw new Error('it is not a file of at most 1 MiB');
    return decodeText(await readFile(path)).replaceAll(/\r\n?/g, '\n');
  } catch (cause) {
    throw new DrvsError('InvalidInput', `${path} cannot be read: ${(cause as Error).message}`, {
      field,
      hint: 'Name a PEM file that the user of the API can read.',
    });
  }
}

function parseCertificates(text: string, path: string): X509Certificate[] {
  try {
    // Without a match, the empty text fails to parse.
    return (text.match(CERTIFICATE) ?? ['']).map((pem) => new X509Certificate(pem));
  } catch (cause) {
    throw new DrvsError('InvalidInput', `${path} holds no certificate, or a damaged one`, {
      field: 'DRVS_TLS_CERT',
      hint: 'It must hold the certificate and its intermediates in PEM: `openssl x509 -inform der` converts from DER.',
      cause,
    });
  }
}

function parseKey(text: string, path: string): KeyObject {
  try {
    return createPrivateKey({ key: text, passphrase: '' });
  } catch (cause) {
    throw new DrvsError('InvalidInput', `${path} holds no private key, or one that needs a passphrase`, {
      field: 'DRVS_TLS_KEY',
      hint: 'It must hold the key in PEM: `openssl pkey` removes a passphrase.',
      cause,
    });
  }
}
