/** Which volumes a backup compacts, a scheduled verification reads, and a prune removes. */
import type { ResticSnapshot } from '../restic.js';
import {
  backupIdOf,
  isManifest,
  type Manifest,
  manifestsIn,
  tagOf,
  type Volume,
  volumesOf,
} from '../stored-backup.js';
import { layerOf, VOLUME_TAG } from './volumes.js';

/** A restore runs one restic for each layer. */
export const MAX_LAYERS = 8;
/** Every volume is read once in this many scheduled backups. */
export const VERIFY_ROUNDS = 10;

const [CLUSTER_TAG, DRVM_TAG, WRITER_TAG] = ['cluster:', 'drvm-id:', 'writer:'];

/** The tags of a backup's index and of its new volumes. Volumes have no tag `backup:`, as they can outlive their backup. */
export const originTags = ({
  id,
  clusterId,
  drvm,
}: Pick<Manifest, 'id' | 'clusterId' | 'drvm'>): string[] => [
  CLUSTER_TAG + clusterId,
  DRVM_TAG + drvm!.id,
  WRITER_TAG + id,
];

/** The names of the volumes whose entries the next backup copies into its own layer: mostly unused ones, and small layers. */
export function volumesToCompact(volumes: readonly Volume[]): Set<string> {
  const compacted = volumes.filter(({ bytes, usedBytes }) => usedBytes < bytes / 2);
  const kept = volumes.filter((volume) => !compacted.includes(volume));
  const layers = [...Map.groupBy(kept, ({ name }) => layerOf(name)).values()]
    .map((members) => ({ members, bytes: members.reduce((sum, { usedBytes }) => sum + usedBytes, 0) }))
    .sort((a, b) => b.bytes - a.bytes);
  // Layers of similar size are merged together, so that the same data is seldom copied again.
  for (
    let merged = 0;
    layers.length >= MAX_LAYERS || (layers.length > 1 && layers.at(-1)!.bytes <= 2 * merged);
  ) {
    const { members, bytes } = layers.pop()!;
    compacted.push(...members);
    merged += bytes;
  }
  return new Set(compacted.map(({ name }) => name));
}

/** The volumes that no verified backup has, and those whose turn it is. */
export function volumesToVerify(manifest: Manifest, verified: readonly Manifest[]): Volume[] {
  const known = namesIn(verified);
  return volumesOf(manifest).filter(({ name }) => {
    const [layer = '', number] = name.split('.');
    const turn = Number.parseInt(layer, 16) + Number(number) + manifest.incremental!.round;
    return !known.has(name) || turn % VERIFY_ROUNDS === 0;
  });
}

/** The volumes that no backup names once `removed` are gone: this cluster's, and those that only `removed` named. */
export function unusedVolumes(
  snapshots: readonly ResticSnapshot[],
  removed: readonly string[],
  clusterId: string,
): ResticSnapshot[] {
  const manifests = manifestsIn(snapshots);
  const [named, kept] = [namesIn(manifests), namesIn(manifests.filter(({ id }) => !removed.includes(id)))];
  return snapshots.filter((snapshot) => {
    const name = tagOf(snapshot, VOLUME_TAG);
    if (name === undefined || kept.has(name)) return false;
    return named.has(name) || tagOf(snapshot, CLUSTER_TAG) === clusterId;
  });
}

/**
 * The unused volumes that no backup can have come to need.
 * @param busyDrvms the ids of the DRVMs with a backup in progress
 * @param snapshots listed after `busyDrvms` was read
 */
export function removableVolumes(
  unused: readonly ResticSnapshot[],
  busyDrvms: readonly unknown[],
  snapshots: readonly ResticSnapshot[],
): ResticSnapshot[] {
  const manifests = manifestsIn(snapshots);
  // A manifest of a later version may name any of them.
  if (manifests.length < snapshots.filter(isManifest).length) return [];
  const [named, complete] = [namesIn(manifests), new Set(manifests.map(({ id }) => id))];
  const withoutManifest = snapshots.filter((snapshot) => {
    const id = backupIdOf(snapshot);
    return id !== undefined && !complete.has(id);
  });
  return unused.filter((volume) => {
    const drvmId = tagOf(volume, DRVM_TAG);
    // The ids of backups sort by time. An index that has lost its manifest still leads to its files.
    const mayBeIndexed = withoutManifest.some(
      (index) => tagOf(index, DRVM_TAG) === drvmId && backupIdOf(index)! >= tagOf(volume, WRITER_TAG)!,
    );
    return !named.has(tagOf(volume, VOLUME_TAG)!) && !busyDrvms.includes(drvmId) && !mayBeIndexed;
  });
}

const namesIn = (manifests: readonly Manifest[]): Set<string> =>
  new Set(manifests.flatMap(volumesOf).map(({ name }) => name));
