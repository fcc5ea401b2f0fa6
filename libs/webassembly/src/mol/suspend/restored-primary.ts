/** The primary's state of an image, as it is opened again. No I/O. */
import { isAttached } from '../../storage/vfs/attached-devices.js';
import type { VfsHandover } from '../../storage/vfs/handover.js';
import type { OpenEnd } from '../../storage/vfs/socket-table.js';
import { PrimaryState } from '../primary/primary-state.js';

export const usesHostDevice = ({ device, imported }: VfsHandover['files'][number]): boolean =>
  imported !== undefined || isAttached(device);

/** Devices and folders of hosts are announced again. */
const WITHOUT_HOSTS = { attached: undefined, folders: undefined } as const;

/**
 * The state while the image waits: no process lives, so nodes may come and go and the primary may move. Only the deleted
 * files that programs have open stay open, because the store removes data that nobody refers to.
 */
export function dormantState({
  table,
  vfs,
  migrations,
  guestMigrations,
  terminals,
}: PrimaryState): PrimaryState {
  const orphans = vfs.orphans.filter(({ isInRam }) => !isInRam);
  return PrimaryState.parse({
    version: 1,
    table: { ...table, entries: [], donated: [] },
    migrations,
    guestMigrations,
    starts: [],
    places: [],
    terminals: { serial: terminals.serial, terminals: [] },
    vfs: {
      nextInode: vfs.nextInode,
      orphans,
      files: orphans.map(({ number, device }) => ({
        inode: number,
        device,
        flags: 0,
        minor: 0,
        position: 0,
      })),
      processes: orphans.map((_, place) => ({
        endpoint: vfs.processes[0]!.endpoint + place,
        line: 0,
        descriptors: [[0, place, 0, 0, null]],
      })),
      directories: [],
    },
  });
}

export interface NewPlaces {
  /** By endpoint. */
  readonly processes: ReadonlyMap<number, { readonly index: number; readonly epoch: number }>;
  /** The container of an end of a connection; undefined: it no longer exists. */
  ofEnd(connection: number, side: number): number | undefined;
}

/** The state in which the programs continue, on containers that are all new and may have other indexes. */
export function resumedState(state: PrimaryState, places: NewPlaces): PrimaryState {
  const { table, vfs } = state;
  const { sockets } = vfs;
  const placed = (end: OpenEnd): OpenEnd => {
    const place = places.ofEnd(end.connection, end.side);
    const peer = places.ofEnd(end.connection, 1 - end.side) ?? end.peer;
    return place === undefined ? { ...end, isLost: true } : { ...end, place, peer, former: undefined };
  };
  return {
    ...state,
    table: {
      ...table,
      donated: [],
      entries: table.entries.map((entry) => {
        const place = entry.ending === null ? places.processes.get(entry.endpoint) : undefined;
        if (place === undefined) return entry;
        // Backups are in no image.
        const replication = entry.replication && { ...entry.replication, backup: null };
        return { ...entry, index: place.index, ...(replication && { replication }) };
      }),
    },
    places: [...places.processes].map(([endpoint, { index, epoch }]) => [endpoint, index, epoch]),
    vfs: {
      ...vfs,
      ...WITHOUT_HOSTS,
      files: vfs.files.map((file) => (file.end ? { ...file, end: placed(file.end) } : file)),
      sockets: sockets && {
        ...sockets,
        open: sockets.open.map((socket) => ({
          ...socket,
          end: socket.end && placed(socket.end),
          callers: socket.callers
            .map((caller) => ({ ...caller, end: placed(caller.end) }))
            .filter(({ end }) => !end.isLost),
        })),
      },
    },
  };
}
