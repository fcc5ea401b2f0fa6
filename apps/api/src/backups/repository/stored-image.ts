/**
 * An image in a repository is one restic snapshot of the archive that the pool holds. All backups of a cluster's DRVMs with that
 * image name the same snapshot, so a class of hundreds stores and verifies it once.
 */
import { createHash } from 'node:crypto';
import { DrvsError, msg } from '@drvs/contracts';
import type { Restic, ResticSnapshot } from './restic.js';
import { isDataOf, isManifest, manifestsIn, type StoredImage, tagOf } from './stored-backup.js';

const ARCHIVE = 'image.tar';
const DIGEST_TAG = 'image:';
const CLUSTER_TAG = 'cluster:';

/** @returns the snapshot */
export const writeImage = (
  restic: Restic,
  clusterId: string,
  digest: string,
  data: AsyncIterable<Uint8Array>,
): Promise<string> => restic.store(ARCHIVE, [DIGEST_TAG + digest, CLUSTER_TAG + clusterId], data);

/** Resolves only when all was read and has the digest: until then, what `take` got must not be relied on. */
export function readImage(
  restic: Restic,
  { snapshot, digest, name }: StoredImage,
  take: (data: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<void> {
  return restic.read(snapshot, ARCHIVE, async (data) => {
    const hash = createHash('sha256');
    await take(
      (async function* () {
        for await (const chunk of data as AsyncIterable<Buffer>) {
          hash.update(chunk);
          yield chunk;
        }
      })(),
    );
    if (`sha256:${hash.digest('hex')}` !== digest)
      throw new DrvsError('BackupDamaged', msg`the copy of the image ${name} does not match its digest`);
  });
}

/**
 * The snapshots of images that no backup names once `removed` are gone: this cluster's, and those that only `removed` named.
 * @param inUse digests that a backup in progress may be about to name
 */
export function unusedImages(
  snapshots: readonly ResticSnapshot[],
  removed: readonly string[],
  clusterId: string,
  inUse: readonly string[],
): ResticSnapshot[] {
  const manifests = manifestsIn(snapshots);
  // A manifest of a later version may name any of them.
  if (manifests.length < snapshots.filter(isManifest).length) return [];
  return snapshots.filter((snapshot) => {
    const digest = tagOf(snapshot, DIGEST_TAG);
    if (digest === undefined || inUse.includes(digest)) return false;
    const users = manifests.filter((manifest) => isDataOf(manifest, snapshot.id));
    if (users.length === 0) return tagOf(snapshot, CLUSTER_TAG) === clusterId;
    return users.every(({ id }) => removed.includes(id));
  });
}
