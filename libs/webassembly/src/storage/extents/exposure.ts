import type { Inode } from '../vfs/inode.js';
import { SNAPSHOTS } from '../vfs/snapshots.js';
import type { ExtentStore } from './extent-store.js';
import type { RemoteExtent } from './format.js';
import type { Slices } from './slices.js';

/** Which extents cannot be read now, and which depend on a single node. */
export interface Exposure {
  readonly unavailable: Set<RemoteExtent>;
  /** By node: extents with a copy there, and no good one on another node that responds. */
  readonly sole: Map<number, Set<RemoteExtent>>;
}

export function exposureOf({ map }: ExtentStore, slices: Slices): Exposure {
  const exposure: Exposure = { unavailable: new Set(), sole: new Map() };
  for (const extent of map.extents.values()) {
    const good = extent.copies.filter((copy) => slices.isGood(extent, copy));
    if (good.length === 0) exposure.unavailable.add(extent);
    if (good.length > 1) continue;
    for (const { node } of good.length === 1 ? good : extent.copies)
      exposure.sole.set(node, (exposure.sole.get(node) ?? new Set<RemoteExtent>()).add(extent));
  }
  return exposure;
}

/** The paths of the files that have one of these extents; those in snapshots last. */
export function filesWith({ map, tree }: ExtentStore, has: (extent: RemoteExtent) => boolean): string[] {
  const contents = new Set<number>();
  for (const [content, { remote }] of map.layouts)
    if ([...remote.values()].some(({ extent }) => has(extent))) contents.add(content);
  const paths: string[] = [];
  const directories: [string, Inode][] = contents.size === 0 ? [] : [['', tree.root]];
  for (const [path, directory] of directories) {
    for (const { name, inode } of directory.entries!.values()) {
      if (inode.entries) directories.push([`${path}/${name}`, inode]);
      else if (contents.has(inode.content)) paths.push(`${path}/${name}`);
    }
  }
  const isOfSnapshot = (path: string): number => Number(path.startsWith(`/${SNAPSHOTS}/`));
  return paths.sort((a, b) => isOfSnapshot(a) - isOfSnapshot(b));
}
