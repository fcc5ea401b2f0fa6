import { existsSync, readFileSync } from 'node:fs';
import tls from 'node:tls';

/** Debian, Red Hat and SUSE. Node's own `--use-system-ca` looks where its OpenSSL was built to, which for conda-forge's is not the system. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

/** Adds the system's certificate authorities to those that this process trusts. `SSL_CERT_FILE` names another bundle. */
export function trustSystemAuthorities(): void {
  const bundle = [process.env.SSL_CERT_FILE ?? '', ...BUNDLES].find((path) => existsSync(path));
  if (bundle === undefined) return;
  const system = readFileSync(bundle, 'utf8').match(
    /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g,
  );
  tls.setDefaultCACertificates([...tls.getCACertificates('default'), ...(system ?? [])]);
}
