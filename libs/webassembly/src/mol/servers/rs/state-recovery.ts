import { z } from 'zod';
import { DEFAULT_TERMS } from '../../../abi/process-terms.js';
import { type DsControl, DsHandover } from '../../../storage/ds/ds.js';
import { VfsHandover } from '../../../storage/vfs/handover.js';
import { RepairedSockets } from '../../../storage/vfs/socket-handover.js';
import { PrimaryState } from '../../primary/primary-state.js';
import type { PrimarySeat } from '../../primary/seat.js';
import { LedgerSnapshot, type LedgerStart, SlotLedger } from '../../slots/ledger.js';
import { TableSnapshot } from '../pm/table.js';

/** Rows that are as they should be, by themselves. */
const sound = <T>(shape: z.ZodType<T>, rows: unknown): T[] =>
  z
    .array(z.unknown())
    .parse(rows)
    .flatMap((row) => {
      const parsed = shape.safeParse(row);
      return parsed.success ? [parsed.data] : [];
    });

/** As it would arrive at another primary: nothing is shared, and what is no number any more is null. */
const carried = (value: unknown): Record<string, unknown> =>
  z.record(z.string(), z.unknown()).parse(JSON.parse(JSON.stringify(value)));

/** A process goes on without what can be set again; its kernel keeps it to its terms all the same. */
const Row = TableSnapshot.shape.entries.element;
const RepairedRow = Row.extend({
  pgid: Row.shape.pgid.catch(0),
  sid: Row.shape.sid.catch(0),
  origin: Row.shape.origin.catch(0),
  isPlaced: Row.shape.isPlaced.catch(true),
  state: Row.shape.state.catch('alive'),
  cpuMs: Row.shape.cpuMs.catch(0),
  childrenCpuMs: Row.shape.childrenCpuMs.catch(0),
  memoryBytes: Row.shape.memoryBytes.catch(0),
  onChild: Row.shape.onChild.catch(0),
  terms: Row.shape.terms.catch(DEFAULT_TERMS),
}).transform((row) => ({
  ...row,
  state: row.ending === null ? row.state : ('ended' as const),
}));

/** Counters go on from the journal's. Slots of nodes that are forgotten are the primary's again: children born in them are ended. */
function repairedLedger(table: unknown, journal: LedgerStart): LedgerSnapshot {
  const { shape } = LedgerSnapshot;
  const fresh = new SlotLedger(journal, () => false).snapshot();
  return LedgerSnapshot.extend({
    lastPid: shape.lastPid.catch(fresh.lastPid),
    lastSlot: shape.lastSlot.catch(fresh.lastSlot),
    generation: shape.generation.catch(fresh.generation),
    donated: shape.donated.catch([]),
  }).parse(table);
}

/**
 * Names of which the values are whole, and subscriptions. Locks are kept all or none, and so are groups. To forget a holder
 * would be to let a second one in, so no process may go on that had, or may have had, a part in what is lost.
 */
function soundStore(ds: DsControl): { store: DsHandover; mayGoOn(endpoint: number): boolean } {
  const { shape } = DsHandover;
  const { entries, subscriptions, locks, groups } = carried(ds.handover(true));
  const store = {
    entries: sound(shape.entries.element, entries),
    subscriptions: sound(shape.subscriptions.element, subscriptions),
    locks: shape.locks.safeParse(locks).data,
    groups: shape.groups.safeParse(groups).data,
  };
  const lost = (['locks', 'groups'] as const).filter((service) => store[service] === undefined);
  const parties = new Set(lost.flatMap((service) => ds.parties(service)));
  return { store, mayGoOn: (endpoint) => !parties.has(undefined) && !parties.has(endpoint) };
}

/**
 * What the servers of a primary know that no file says, as their next instances can take it on. One of them has failed, so
 * nothing is believed: rows of processes that are damaged are left out. `isWhole`: none was.
 * @throws Error when there is too little left to go on with
 */
export function recoverState({ primary, storage, journal }: PrimarySeat): {
  state: PrimaryState;
  isWhole: boolean;
} {
  try {
    return { state: PrimaryState.parse(carried(primary.pack())), isWhole: true };
  } catch {
    // One row is enough: the others are checked one by one.
  }
  const tables = carried(primary.tables(true));
  const entries = sound(RepairedRow, carried(tables.table).entries);
  const table = { ...repairedLedger(tables.table, journal), entries };
  const { store, mayGoOn } = soundStore(storage.ds);
  const vfs = carried(storage.vfs.handover(true));
  const files = z.array(z.unknown()).parse(vfs.files);
  const isFile = files.map((file) => VfsHandover.shape.files.element.safeParse(file).success);
  // A process that VFS does not know is refused by VFS and by DS's locks at once, and is then ended.
  vfs.processes = sound(VfsHandover.shape.processes.element, vfs.processes).filter(
    ({ endpoint, descriptors }) =>
      mayGoOn(endpoint) && descriptors.every(([, place]) => isFile[place] === true),
  );
  // Places of files are identified by their numbers: one that is damaged stands for an empty device, and nobody has it.
  vfs.files = files.map((file, place) =>
    isFile[place] ? file : { inode: 0, device: 0, flags: 0, minor: 0, position: 0 },
  );
  vfs.attachments = sound(VfsHandover.shape.attachments.unwrap().element, vfs.attachments);
  vfs.sockets = RepairedSockets.parse(vfs.sockets);
  const places = sound(PrimaryState.shape.places.element, tables.places);
  const state = PrimaryState.parse({ ...tables, table, places, vfs, ds: store });
  return { state, isWhole: false };
}
