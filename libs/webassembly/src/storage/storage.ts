import { randomFillSync } from 'node:crypto';
import { type DiskCounters, DrvsError } from '@drvs/contracts';
import { DS, type Endpoint, OK, TTY, VFS } from '@drvs/drvmm-core';
import { HostOutputStore } from '@drvs/dvos/processes';
import { z } from 'zod';
import type { Server, ServerPort } from '../abi/server.js';
import { Archives } from './backup/archives.js';
import { type DsControl, DsHandover, DsServer } from './ds/ds.js';
import type { ExtentStore } from './extents/extent-store.js';
import { type TtyControl, TtyServer } from './tty/main.js';
import type { VfsControl } from './vfs/control.js';
import { findPath } from './vfs/damage.js';
import { VfsHandover } from './vfs/handover.js';
import { type FileChanges, HostFileStore } from './vfs/host-store.js';
import { type VfsOptions, VfsServer } from './vfs/main.js';

export interface StorageOptions
  extends Pick<
    VfsOptions,
    'lessor' | 'placeOf' | 'awaitsRepair' | 'awaitsExtents' | 'onMoved' | 'onDevice' | 'onLimited'
  > {
  readonly dataFolder: string;
  /** What the DRVM's files may occupy. */
  readonly diskBytes: number;
  port(endpoint: Endpoint): ServerPort;
  /** What the former primary had open. */
  handover?: StorageHandover;
  /** Why nothing can be stored at present; null: it can again. */
  onTrouble(trouble: string | null): void;
  /** Counted up with each read and write of files that goes to the host's disk. */
  counters?: DiskCounters;
}

/** What they know that no file says. */
export const StorageHandover = z.object({
  vfs: VfsHandover,
  ds: DsHandover.default({ entries: [], subscriptions: [] }),
});
export type StorageHandover = z.infer<typeof StorageHandover>;

/** The primary's servers with stored state: files, terminal output, and data that programs share. */
export interface Storage {
  readonly vfs: VfsControl;
  readonly tty: TtyControl;
  readonly ds: DsControl;
  readonly archives: Archives;
  /** Where VFS keeps its files on the host. */
  readonly files: HostFileStore;
  /** Which of their data is on other slices. */
  readonly extents: ExtentStore;
  /** The name of a file that has this data. */
  pathOf(content: number): string;
  readonly servers: readonly Server[];
  /** Writes all to the host's files, so that a copy of them is whole. @throws DrvsError when the host does not take it. */
  flush(): void;
  /** Reports changes of the data files to `changes`; null stops that. */
  noteChanges(changes: FileChanges | null): void;
  deferSyncs(): void;
  catchUp(): Promise<void>;
  /** Makes everything durable and lets go of the data folder. */
  close(): void;
  /** Lets go of the data folder, where nothing counts any more: another container has it all. */
  abandon(): void;
}

/** @throws DrvsError naming the file when what is stored is damaged. */
export function openStorage({
  dataFolder,
  diskBytes,
  port,
  handover,
  onTrouble,
  counters,
  ...hooks
}: StorageOptions): Storage {
  const outputStore = new HostOutputStore({ dataFolder, onTrouble });
  const tty = new TtyServer({ port: port(TTY), store: outputStore });
  const fileStore = new HostFileStore({ dataFolder, onTrouble, counters });
  const vfs = new VfsServer({
    ...hooks,
    port: port(VFS),
    store: fileStore,
    devices: { terminal: tty, random: (target) => void randomFillSync(target) },
    limitBytes: diskBytes,
    handover: handover?.vfs,
  });
  const ds = new DsServer(port(DS), (endpoint) => vfs.control.credentialsOf(endpoint), handover?.ds);
  const archives = new Archives(vfs.state, dataFolder);
  return {
    vfs: vfs.control,
    archives,
    tty: tty.control,
    ds: ds.control,
    files: fileStore,
    extents: vfs.state.store,
    pathOf: (content) =>
      findPath(vfs.state.tree.root, ({ content: own }) =>
        [own, ...(vfs.state.store.map.layouts.get(own)?.local.values() ?? [])].some((each) =>
          fileStore.chainOf(each).includes(content),
        ),
      ) ?? 'a removed file',
    servers: [vfs, tty, ds],
    flush() {
      outputStore.flush();
      if (fileStore.flush() === OK) return;
      throw new DrvsError(
        'StateConflict',
        'the files of the DRVM cannot be written to the disk of its primary node',
        {
          hint: 'Free disk space on that node, then try again.',
        },
      );
    },
    noteChanges: (changes) => fileStore.noteChanges(changes),
    deferSyncs: () => fileStore.deferSyncs(),
    catchUp: () => fileStore.catchUp(),
    close() {
      archives.close();
      outputStore.close();
      fileStore.close();
    },
    abandon() {
      archives.close();
      outputStore.abandon();
      fileStore.abandon();
    },
  };
}
