/** The key pair with which DRVS proves itself to one platform. */
import { calculateJwkThumbprint, exportJWK, exportPKCS8, generateKeyPair } from 'jose';
import type { Prisma } from '../gen/client.js';
import type { SecretBox } from '../platform/config/secret-box.js';

/** The only algorithm that the 1EdTech Security Framework requires of platforms and tools. */
export const ALGORITHM = 'RS256';

export const platformKeyContext = (platformId: string): string => `lti-platform/${platformId}`;

export async function newPlatformKey(
  secrets: SecretBox,
  platformId: string,
): Promise<{ publicKey: Prisma.InputJsonObject; privateKey: Uint8Array<ArrayBuffer> }> {
  const pair = await generateKeyPair(ALGORITHM, { extractable: true });
  const { kty, n, e } = await exportJWK(pair.publicKey);
  return {
    publicKey: { kty, n, e, kid: await calculateJwkThumbprint(pair.publicKey), alg: ALGORITHM, use: 'sig' },
    privateKey: secrets.seal(Buffer.from(await exportPKCS8(pair.privateKey)), platformKeyContext(platformId)),
  };
}
