import { X509Certificate } from 'node:crypto';
import { type ContainerSpec, DrvsError, msg, pemBlocks } from '@drvs/contracts';
import type { DrvmStore, Place } from './drvm-store.js';
import { keyOf } from './key-ring.js';

/** @throws DrvsError when this spec must not or cannot be run here. */
export function checkSpec(store: DrvmStore, present: ContainerSpec | null, spec: ContainerSpec): Place {
  const place = store.place();
  const key = store.key();
  if (!place || !key) {
    throw new DrvsError('StateConflict', msg`DRVM ${spec.drvmId} was not prepared on this node`, {
      hint: 'Call drvm.prepare first and sign the certificate request that it returns.',
    });
  }
  if (present && spec.generation < present.generation) {
    throw new DrvsError(
      'StaleGeneration',
      msg`generation ${spec.generation} of DRVM ${spec.drvmId} is older than ${present.generation}, which this node holds`,
      { hint: 'Read the current spec and change that.' },
    );
  }
  if (place.index !== spec.index) {
    throw new DrvsError(
      'StateConflict',
      msg`DRVM ${spec.drvmId} was prepared here with index ${place.index}, not ${spec.index}`,
      { hint: 'The index never changes. Delete the DRVM on this node and prepare it again.' },
    );
  }
  const own = spec.peers.find((peer) => peer.index === spec.index);
  if (own && own.port !== place.port) {
    throw new DrvsError(
      'StateConflict',
      msg`the spec says port ${own.port}, but port ${place.port} was prepared here`,
      { hint: 'Use the port that drvm.prepare returns.' },
    );
  }
  checkCertificate(spec, key);
  return place;
}

/** @throws DrvsError unless the certificate is of this key and was signed by the DRVM's authority. */
function checkCertificate(spec: ContainerSpec, key: string): void {
  let isOfThisKey: boolean;
  let isOfThisAuthority: boolean;
  try {
    const certificate = new X509Certificate(spec.certificate);
    isOfThisKey = keyOf(key, spec.certificate) !== undefined;
    isOfThisAuthority = pemBlocks(spec.authorityCertificate).some((authority) =>
      certificate.verify(new X509Certificate(authority).publicKey),
    );
  } catch (error) {
    throw new DrvsError('InvalidInput', msg`the certificate cannot be read: ${(error as Error).message}`, {
      field: 'certificate',
    });
  }
  if (isOfThisKey && isOfThisAuthority) return;
  throw new DrvsError(
    'StateConflict',
    isOfThisKey
      ? "the certificate was not signed by the DRVM's authority"
      : 'the certificate was issued for a different key than the one stored here',
    { hint: 'Call drvm.prepare again and sign the certificate request that it returns.' },
  );
}
