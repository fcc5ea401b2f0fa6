import type { Primary } from '../primary/primary.js';
import { PrimaryState, type PrimaryTables } from '../primary/primary-state.js';
import { MAX_ENDED, type ProcessEntry, type ProcessTable } from '../servers/pm/table.js';

const TablesShape = PrimaryState.omit({ vfs: true, ds: true, calls: true });

/** Lists that grow long, each item of which is a row. */
const LISTS = ['start', 'result', 'terminal'] as const;
type ListName = (typeof LISTS)[number];
type Id = number | string;
/** A row that is new (JSON) or gone (null), by its key. */
export type Change = [string, string | null];

type Followed = Pick<Primary, 'table' | 'tables' | 'otherTables' | 'placeOf'>;

const REST = 'rest';
const ENTRY = 'entry ';
/** Of the process that a row is about. */
export const pidOfRow = (key: string): number | undefined =>
  key.startsWith(ENTRY) ? Number(key.slice(ENTRY.length)) : undefined;
const first = ([id]: readonly [Id, ...unknown[]]): Id => id;

/** Items are copies, and what they refer to (results) is replaced, never changed. */
function isSame(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (!Array.isArray(one) || !Array.isArray(other)) return false;
  return one.length === other.length && one.every((value, at) => value === other[at]);
}

function isUnchanged<Item extends object>(item: Item, before: Item): boolean {
  if (Array.isArray(item)) return isSame(item, before);
  for (const key in item) if (!isSame(item[key], before[key])) return false;
  return true;
}

/** The state of the primary as rows, so that only those that have changed need to be sent. */
export class PrimaryRows {
  readonly #rows = new Map<string, string>();
  /** The items as they were last seen, and in which round: comparing one is much quicker than writing it down. */
  readonly #seen = new Map(LISTS.map((name) => [name, new Map<Id, { item: object; round: number }>()]));
  #round = 0;
  /** The lists as they were last compared: the same list has the same items. */
  readonly #lists = new Map<ListName, readonly object[]>();
  /** The table that is followed, and its rows that have changed since the last `follow`. */
  #table: ProcessTable | null = null;
  readonly #changed = new Set<ProcessEntry>();

  /** Whether the row of a process has changed since the last `follow`. */
  get hasChanges(): boolean {
    return this.#changed.size > 0;
  }

  /**
   * As `update`, in a time that does not grow with the number of processes.
   * @param onAlive is given each living process whose row has changed
   */
  follow(primary: Followed, onAlive: (entry: ProcessEntry) => void = () => {}): Change[] {
    const { table } = primary;
    const isKnown = table === this.#table;
    const changed = isKnown ? this.#catchUp(primary) : this.update(primary.tables());
    for (const entry of isKnown ? this.#changed : table.alive()) if (entry.ending === null) onAlive(entry);
    this.#changed.clear();
    this.#table = table;
    table.onChange = this.#noteChange;
    return changed;
  }

  #catchUp(primary: Followed): Change[] {
    const { table } = primary;
    const changed: Change[] = [];
    this.#compare(primary.otherTables(), changed);
    for (const { pid, endpoint } of this.#changed) {
      const [row, living] = [table.byPid(pid), table.byEndpoint(endpoint)];
      this.#put(`entry ${pid}`, row ? JSON.stringify(row) : null, changed);
      this.#put(`place ${endpoint}`, living ? JSON.stringify(primary.placeOf(living)) : null, changed);
    }
    return changed;
  }

  readonly #noteChange = (entry: ProcessEntry): void => {
    // Without followers nobody collects them.
    if (this.#changed.size >= MAX_ENDED) this.#table = null;
    else this.#changed.add(entry);
  };

  /** @returns what is new since the last time. */
  update(state: PrimaryTables): Change[] {
    const changed: Change[] = [];
    for (const seen of this.#seen.values()) seen.clear();
    this.#lists.clear();
    this.#compare(state, changed);
    const processRows = [
      ...state.table.entries.map((entry): [string, object] => [`entry ${entry.pid}`, entry]),
      ...state.places.map((place): [string, object] => [`place ${place[0]}`, place]),
    ];
    for (const [key, row] of processRows) this.#put(key, JSON.stringify(row), changed);
    const present = new Set([REST, ...processRows.map(([key]) => key)]);
    for (const [name, seen] of this.#seen) for (const id of seen.keys()) present.add(`${name} ${id}`);
    for (const key of this.#rows.keys()) if (!present.has(key)) this.#put(key, null, changed);
    return changed;
  }

  /** All but the processes. */
  #compare(state: PrimaryTables, changed: Change[]): void {
    const { table, migrations, terminals } = state;
    this.#round++;
    this.#compareList('start', state.starts, first, changed);
    this.#compareList('result', migrations.results, first, changed);
    this.#compareList('terminal', terminals.terminals, ({ id }) => id, changed);
    const rest = {
      ...state,
      table: { ...table, entries: [] },
      migrations: { ...migrations, results: [] },
      terminals: { ...terminals, terminals: [] },
      places: [],
      starts: [],
    };
    this.#put(REST, JSON.stringify(rest), changed);
  }

  #compareList<Item extends object>(
    name: ListName,
    items: readonly Item[],
    idOf: (item: Item) => Id,
    changed: Change[],
  ): void {
    if (this.#lists.get(name) === items) return;
    this.#lists.set(name, items);
    const seen = this.#seen.get(name)!;
    const round = this.#round;
    for (const item of items) {
      const id = idOf(item);
      const known = seen.get(id);
      if (known !== undefined && isUnchanged(item, known.item)) known.round = round;
      else {
        seen.set(id, { item, round });
        this.#put(`${name} ${id}`, JSON.stringify(item), changed);
      }
    }
    if (seen.size === items.length) return;
    for (const [id, known] of seen) {
      if (known.round === round) continue;
      seen.delete(id);
      this.#put(`${name} ${id}`, null, changed);
    }
  }

  #put(key: string, row: string | null, changed: Change[]): void {
    if ((this.#rows.get(key) ?? null) === row) return;
    changed.push([key, row]);
    this.take([[key, row]]);
  }

  take(changed: readonly Change[]): void {
    for (const [key, row] of changed) {
      if (row === null) this.#rows.delete(key);
      else this.#rows.set(key, row);
    }
  }

  /** As PM has it. */
  process(pid: number): ProcessEntry | null {
    return JSON.parse(this.#rows.get(`entry ${pid}`) ?? 'null') as ProcessEntry | null;
  }

  /** The tables without their lists. */
  rest(): Pick<PrimaryTables, 'table' | 'births'> {
    const { table, births = [] } = JSON.parse(this.#rows.get(REST)!) as PrimaryTables;
    return { table, births };
  }

  hasTerminal(session: number): boolean {
    for (const [key, row] of this.#rows)
      if (key.startsWith('terminal ') && JSON.parse(row).session === session) return true;
    return false;
  }

  /** @throws ZodError when rows are missing or not well formed. */
  read(): PrimaryTables {
    const list = (name: string): unknown[] =>
      [...this.#rows].filter(([key]) => key.startsWith(`${name} `)).map(([, row]) => JSON.parse(row));
    const rest = JSON.parse(this.#rows.get(REST) ?? 'null') as PrimaryTables;
    const state = TablesShape.parse({
      ...rest,
      table: { ...rest?.table, entries: list('entry') },
      migrations: { ...rest?.migrations, results: list('result') },
      terminals: { ...rest?.terminals, terminals: list('terminal') },
      places: list('place'),
      starts: list('start'),
    });
    // Those that have ended in the order of their ends: the oldest are forgotten first.
    const order = (at: number, isEnded: boolean) => (isEnded ? at : Number.POSITIVE_INFINITY);
    state.table.entries.sort(
      (a, b) => order(a.endedAt, a.ending !== null) - order(b.endedAt, b.ending !== null) || a.pid - b.pid,
    );
    return state;
  }
}
