import 'reflect-metadata';
import { KeyObject, webcrypto, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { containerName, DrvsError } from '@drvs/contracts';
import * as x509 from '@peculiar/x509';

/**
 * The authority of one DRVM: a key (ECDSA P-256) and a self-signed certificate (RFC 5280) that only this DRVM's
 * containers trust. It signs one certificate per container, so that a container can prove to its peers which DRVM
 * and which index it is, and to nobody else. A container makes its own key on its node and sends a request
 * (PKCS #10, RFC 2986); the key never travels.
 */
export interface Authority {
  /** PEM. */
  certificate: string;
  /** PKCS #8, DER. To be kept sealed. */
  privateKey: Uint8Array;
}

/** What a TLS server presents. */
export interface ServerIdentity {
  /** PEM: its certificate, then the chain. */
  cert: string;
  /** PEM. */
  key: string;
  expiresAtMs: number;
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
/** Nodes' clocks may differ by this much without a fresh certificate being refused as not valid yet. */
const CLOCK_SKEW_MS = 60 * 60 * 1000;
/** A DRVM lives shorter than this; certificates are signed anew each time it is started. */
const VALIDITY_MS = 10 * 365 * 24 * 60 * 60 * 1000;

x509.cryptoProvider.set(webcrypto);

const validity = (now: Date, validMs = VALIDITY_MS) => ({
  notBefore: new Date(now.getTime() - CLOCK_SKEW_MS),
  notAfter: new Date(now.getTime() + validMs),
});

export async function createAuthority(drvmId: string, now = new Date()): Promise<Authority> {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const privateKey = new Uint8Array(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey));
  return { certificate: await selfSigned(`CN=drvs:${drvmId}:authority`, keys, now), privateKey };
}

/** In its last year: that leaves time to hand out the new certificate. */
export const isDueForRenewal = ({ certificate }: Authority, now: Date): boolean =>
  new X509Certificate(certificate).validToDate.getTime() - now.getTime() < VALIDITY_MS / 10;

/** A new certificate for the same name and key: what either has signed is valid under both. */
export async function renewAuthority(authority: Authority, now: Date): Promise<string> {
  const former = new x509.X509Certificate(authority.certificate);
  const keys = { publicKey: await former.publicKey.export(), privateKey: await signingKeyOf(authority) };
  return selfSigned(former.subject, keys, now);
}

const signingKeyOf = ({ privateKey }: Authority): Promise<webcrypto.CryptoKey> =>
  webcrypto.subtle.importKey('pkcs8', new Uint8Array(privateKey), ALGORITHM, false, ['sign']);

async function selfSigned(name: string, keys: webcrypto.CryptoKeyPair, now: Date): Promise<string> {
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name,
    keys,
    signingAlgorithm: ALGORITHM,
    ...validity(now),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return certificate.toString('pem');
}

/**
 * Signs a container's certificate. The subject is set here from what the database says; whatever the request asks to
 * be called is ignored. The request must be signed by the key that it carries (proof of possession).
 *
 * @throws DrvsError InvalidInput
 */
export function signMember(
  authority: Authority,
  drvmId: string,
  index: number,
  certificateRequest: string,
): Promise<string> {
  return signAs(authority, containerName(drvmId, index), certificateRequest);
}

/** Whether this authority has issued the certificate, for the key of the request. */
export async function isIssuedFor(
  authority: Authority,
  certificate: string,
  certificateRequest: string,
): Promise<boolean> {
  const issued = new X509Certificate(certificate);
  const key = Buffer.from((await verifiedRequest(certificateRequest)).publicKey.rawData);
  return (
    issued.verify(new X509Certificate(authority.certificate).publicKey) &&
    key.equals(issued.publicKey.export({ type: 'spki', format: 'der' }))
  );
}

/** As `signMember`, for whoever is to bear this name. */
export async function signAs(
  authority: Authority,
  name: string,
  certificateRequest: string,
  validMs = VALIDITY_MS,
): Promise<string> {
  const { publicKey } = await verifiedRequest(certificateRequest);
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  return sign(authority, name, publicKey, validity(new Date(), validMs), [
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
  ]);
}

/** A new key, certified for these DNS names and IP addresses. */
export async function issueServerIdentity(
  authority: Authority,
  names: readonly string[],
  now: Date,
  validMs: number,
): Promise<ServerIdentity> {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const certificate = await sign(authority, 'DRVS API', keys.publicKey, validity(now, validMs), [
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    new x509.SubjectAlternativeNameExtension(
      names.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value })),
    ),
  ]);
  return {
    cert: `${certificate}\n${authority.certificate}\n`,
    key: String(KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' })),
    expiresAtMs: now.getTime() + validMs,
  };
}

async function sign(
  authority: Authority,
  name: string,
  publicKey: x509.PublicKey | webcrypto.CryptoKey,
  period: { notBefore: Date; notAfter: Date },
  purpose: x509.Extension[],
): Promise<string> {
  const issuer = new x509.X509Certificate(authority.certificate);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: issuer.subjectName,
    publicKey,
    signingKey: await signingKeyOf(authority),
    signingAlgorithm: ALGORITHM,
    ...period,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      ...purpose,
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return certificate.toString('pem');
}

async function verifiedRequest(pem: string): Promise<x509.Pkcs10CertificateRequest> {
  let request: x509.Pkcs10CertificateRequest;
  try {
    request = new x509.Pkcs10CertificateRequest(pem);
  } catch (error) {
    throw new DrvsError('InvalidInput', 'The certificate request of the node cannot be read', {
      hint: 'Is the agent of the same version as the API?',
      cause: error,
    });
  }
  if (!(await request.verify().catch(() => false))) {
    throw new DrvsError('InvalidInput', 'The certificate request is not signed by the key that it carries');
  }
  return request;
}
