import { type Home, HomeState, type Household } from '../home.js';
import { ENDED_MOST, type ProcessEntry, type ProcessTable } from '../servers/pm/table.js';

const HouseholdShape = HomeState.omit({ vfs: true, ds: true });

/** Lists that grow long, each item of which is a row; by what names the item. */
const rowsOf = (state: Household): [string, unknown][] => [
  ...state.table.entries.map((entry): [string, unknown] => [`entry ${entry.pid}`, entry]),
  ...state.places.map((place): [string, unknown] => [`place ${place[0]}`, place]),
  ...state.starts.map((start): [string, unknown] => [`start ${start[0]}`, start]),
  ...state.migrations.results.map((result): [string, unknown] => [`result ${result[0]}`, result]),
  ...state.terminals.terminals.map((terminal): [string, unknown] => [`terminal ${terminal.id}`, terminal]),
];

const REST = 'rest';

/** The state of home as rows, so that only those that have changed need to be sent. */
export class HomeRows {
  readonly #rows = new Map<string, string>();
  /** The keys of all rows that may still change: not those of retired processes, which can be many thousands. */
  #open = new Set<string>();
  /** The table whose history is followed, and the pids that it has retired or forgotten since the last `follow`. */
  #table: ProcessTable | null = null;
  readonly #history = new Set<number>();

  /** As `update`, in a time that does not grow with the number of processes that have ended. */
  follow(home: Pick<Home, 'table' | 'household'>): [string, string | null][] {
    const { table } = home;
    const changed =
      table === this.#table
        ? this.update(home.household(false, this.#history), this.#open)
        : this.update(home.household());
    this.#history.clear();
    this.#table = table;
    table.onHistory = this.#noteHistory;
    return changed;
  }

  readonly #noteHistory = (pid: number): void => {
    // Without followers nobody collects them.
    if (this.#history.size >= ENDED_MOST) this.#table = null;
    else {
      this.#history.add(pid);
      this.#open.add(`entry ${pid}`);
    }
  };

  /**
   * @param covered the keys of the rows that are gone unless `state` has them
   * @returns what is new since the last time.
   */
  update(state: Household, covered: Iterable<string> = this.#rows.keys()): [string, string | null][] {
    const { table, migrations, terminals } = state;
    const rest = {
      ...state,
      table: { ...table, entries: [] },
      migrations: { ...migrations, results: [] },
      terminals: { ...terminals, terminals: [] },
      places: [],
      starts: [],
    };
    const changed: [string, string | null][] = [];
    const present = new Set<string>();
    for (const [key, value] of [...rowsOf(state), [REST, rest] as const]) {
      const row = JSON.stringify(value);
      present.add(key);
      if (this.#rows.get(key) !== row) changed.push([key, row]);
    }
    for (const key of covered) if (!present.has(key)) changed.push([key, null]);
    for (const { pid, ending, news } of table.entries)
      if (ending !== null && news === null) present.delete(`entry ${pid}`);
    this.#open = present;
    this.take(changed);
    return changed;
  }

  take(changed: readonly [string, string | null][]): void {
    for (const [key, row] of changed) {
      if (row === null) this.#rows.delete(key);
      else this.#rows.set(key, row);
    }
  }

  /** As PM has it. */
  process(pid: number): ProcessEntry | null {
    return JSON.parse(this.#rows.get(`entry ${pid}`) ?? 'null') as ProcessEntry | null;
  }

  /** @throws ZodError when rows are missing or not well formed. */
  read(): Household {
    const list = (name: string): unknown[] =>
      [...this.#rows].filter(([key]) => key.startsWith(`${name} `)).map(([, row]) => JSON.parse(row));
    const rest = JSON.parse(this.#rows.get(REST) ?? 'null') as Household;
    const state = HouseholdShape.parse({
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
