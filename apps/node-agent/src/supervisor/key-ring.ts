import { createPrivateKey, X509Certificate } from 'node:crypto';
import { pemBlocks } from '@drvs/contracts';

/**
 * A container's key file holds its key, and from a rotation on the next one after it. The certificate says which one counts,
 * so key file and spec need not change in one step. Shared with the container process.
 */
export const newestKey = (ring: string): string => pemBlocks(ring).at(-1) as string;

/** All PEM. @throws Error when the certificate cannot be read. */
export function keyOf(ring: string, certificate: string): string | undefined {
  const parsed = new X509Certificate(certificate);
  return pemBlocks(ring).find((key) => parsed.checkPrivateKey(createPrivateKey(key)));
}
