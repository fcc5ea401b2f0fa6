/**
 * CRIU restores a container's mount as a bind of one of the task's, which it finds by device and root. Linux reports the root `/` for
 * every mount of NFS, so CRIU would take any folder of that file system. A checkpoint is given the real roots instead.
 */
import { msg } from '@drvs/contracts';
import { realRootOf } from '../../../host/mount-table.js';
import { isWithin } from '../containers/container-mounts.js';
import type { CheckpointImages } from './checkpoint-images.js';
import {
  entriesOf,
  find,
  integerIn,
  type Message,
  tableOfEntries,
  textIn,
  withValues,
} from './criu-tables.js';
import { pinnedError } from './obstacles.js';
import { MOUNT } from './shared-files.js';

const isNfs = (mount: Message): boolean => textIn(mount, MOUNT.type).startsWith('nfs');
const rootOf = (mount: Message): string =>
  realRootOf(textIn(mount, MOUNT.type), textIn(mount, MOUNT.source), textIn(mount, MOUNT.root));

/** @throws DrvsError with `details.pinned`, for a mount that no folder of the task's configuration contains */
export function nameNfsFolders(images: CheckpointImages): void {
  const tables = images.filesOfNamespaces('mountpoints').map((name) => ({ name, table: images.read(name) }));
  const mounts = tables.flatMap(({ table }) => entriesOf(table)).filter(isNfs);
  if (mounts.length === 0) return;
  const external = mounts.filter((mount) => find(mount, MOUNT.externalKey));
  for (const mount of mounts) {
    const contains = (other: Message): boolean =>
      integerIn(other, MOUNT.device) === integerIn(mount, MOUNT.device) &&
      isWithin(rootOf(mount), rootOf(other));
    if (!external.some(contains))
      throw pinnedError(
        msg`its NFS mount at ${textIn(mount, MOUNT.path)} cannot be made again on another node`,
      );
  }
  // CRIU takes mounts with different sources for different file systems.
  const named = (mount: Message): Message =>
    isNfs(mount) ? withValues(mount, { [MOUNT.root]: rootOf(mount), [MOUNT.source]: 'nfs' }) : mount;
  for (const { name, table } of tables)
    images.write(name, tableOfEntries(table, entriesOf(table).map(named)));
}
