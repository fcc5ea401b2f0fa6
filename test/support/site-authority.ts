import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';

const DAY_MS = 86_400_000;
/** The cluster's own keys are ECDSA; a server must tell the two kinds apart. */
const RSA = {
  name: 'RSASSA-PKCS1-v1_5',
  hash: 'SHA-256',
  modulusLength: 2048,
  publicExponent: new Uint8Array([1, 0, 1]),
};
const ECDSA = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

interface Issued {
  keys: webcrypto.CryptoKeyPair;
  certificate: x509.X509Certificate;
}

async function issue(
  name: string,
  issuer: Issued | null,
  algorithm: typeof RSA | typeof ECDSA,
  [fromDays, toDays]: [number, number],
  extension: x509.Extension = new x509.BasicConstraintsExtension(true, undefined, true),
): Promise<Issued> {
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: issuer?.certificate.subject ?? `CN=${name}`,
    publicKey: keys.publicKey,
    signingKey: (issuer?.keys ?? keys).privateKey,
    signingAlgorithm: ECDSA,
    notBefore: new Date(Date.now() + fromDays * DAY_MS),
    notAfter: new Date(Date.now() + toDays * DAY_MS),
    extensions: [extension],
  });
  return { keys, certificate };
}

/** A university's authority: a root, and an intermediate that signs certificates for 127.0.0.1. */
export async function siteAuthority() {
  const root = await issue('Site root', null, ECDSA, [-100, 3_000]);
  const intermediate = await issue('Site intermediate', root, ECDSA, [-100, 1_000]);
  return {
    root: root.certificate.toString('pem'),
    async server(toDays: number, { fromDays = -50, isRsa = false, address = '127.0.0.1' } = {}) {
      const names = new x509.SubjectAlternativeNameExtension([{ type: 'ip', value: address }]);
      const { keys, certificate } = await issue(
        'drvs',
        intermediate,
        isRsa ? RSA : ECDSA,
        [fromDays, toDays],
        names,
      );
      return {
        cert: `${certificate.toString('pem')}\n${intermediate.certificate.toString('pem')}\n`,
        key: String(KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' })),
      };
    },
  };
}
