import { closeSync, constants, existsSync, lstatSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { EXTENTS_FOLDER, HomePlace, type StoredCopy } from '@drvs/contracts';
import { type DrvmStore, REMOVED_SUFFIX } from './drvm-store.js';

const MAX_RECORD_BYTES = 16_384;
/** File systems lie in data/, or in folders at most this far below it. */
const MAX_DEPTH = 2;

/** What the API needs to decide whether a DRVM's folder may be erased, and to adopt it. */
export function describeStored(store: DrvmStore): StoredCopy | null {
  if (!store.exists) return null;
  const { root, data } = store.folder;
  const spec = store.spec();
  const specified = spec && { index: spec.home, epoch: spec.homeEpoch ?? 0 };
  const recorded = recordedHome(data);
  return {
    spec,
    index: spec?.index ?? store.place()?.index ?? null,
    wanted: store.wanted(),
    home: recorded && recorded.epoch >= (specified?.epoch ?? 0) ? recorded : specified,
    hasFiles: existsSync(data) && holdsFileSystem(data, MAX_DEPTH),
    extents: countExtents(join(data, EXTENTS_FOLDER)),
    folder: root,
  };
}

/** A failover changes this record and no spec. The container writes it, so it may be a link, a FIFO or garbage. */
function recordedHome(data: string): HomePlace | null {
  try {
    const fd = openSync(
      join(data, 'home.json'),
      constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
    );
    try {
      const bytes = Buffer.alloc(MAX_RECORD_BYTES);
      return HomePlace.parse(JSON.parse(bytes.toString('utf8', 0, readSync(fd, bytes))));
    } finally {
      closeSync(fd);
    }
  } catch {
    return null;
  }
}

function countExtents(folder: string): number | undefined {
  try {
    return lstatSync(folder, { throwIfNoEntry: false })?.isDirectory()
      ? readdirSync(folder).length
      : undefined;
  } catch {
    // Unreadable: it may hold some.
    return 1;
  }
}

function holdsFileSystem(folder: string, depth: number): boolean {
  try {
    return readdirSync(folder, { withFileTypes: true }).some(
      (entry) =>
        entry.name === 'vfs' ||
        (depth > 0 &&
          entry.isDirectory() &&
          !entry.name.endsWith(REMOVED_SUFFIX) &&
          holdsFileSystem(join(folder, entry.name), depth - 1)),
    );
  } catch {
    // Unreadable, or renamed just now: it may hold files.
    return true;
  }
}
