import { DrvsError } from '@drvs/contracts';
import type { Drvm } from '../../gen/client.js';
import { type Authority, createAuthority } from '../../platform/certificates/authority.js';
import type { SecretBox } from '../../platform/config/secret-box.js';

export const authorityContext = (drvmId: string): string => `drvm/${drvmId}`;

/** The columns in which a DRVM's authority is kept: its key is sealed for this DRVM. */
export function sealedAuthority(secrets: SecretBox, drvmId: string, { certificate, privateKey }: Authority) {
  return {
    authorityCertificate: certificate,
    authorityKey: secrets.seal(privateKey, authorityContext(drvmId)),
  };
}

/** @throws DrvsError StateConflict when it has none yet */
export function openAuthority(
  secrets: SecretBox,
  { id, authorityCertificate, authorityKey }: Pick<Drvm, 'id' | 'authorityCertificate' | 'authorityKey'>,
): Authority {
  if (authorityCertificate !== null && authorityKey !== null) {
    return {
      certificate: authorityCertificate,
      privateKey: secrets.open(authorityKey, authorityContext(id)),
    };
  }
  throw new DrvsError('StateConflict', 'The DRVM has no certificate authority: its creation did not finish', {
    hint: 'Delete it and create it again.',
  });
}

/**
 * The columns for a DRVM whose authority's key is lost: a new authority, with the former ones still trusted so that its
 * containers keep their links. This is the first step of a rotation (DrvmKeys), which the next one completes.
 */
export async function replacementAuthority(
  secrets: SecretBox,
  drvmId: string,
  former: string,
): Promise<ReturnType<typeof sealedAuthority>> {
  const next = await createAuthority(drvmId);
  return sealedAuthority(secrets, drvmId, { ...next, certificate: `${next.certificate}\n${former}` });
}
