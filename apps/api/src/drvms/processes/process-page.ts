import type { ProcessRow } from '@drvs/contracts';

export const PROCESS_ORDERS = ['pid', 'cpu', 'memory', 'command'] as const;
export type ProcessOrder = (typeof PROCESS_ORDERS)[number];

export interface ProcessSearch {
  /** A pid, a node, or a part of a command. */
  words: string;
  order: ProcessOrder;
  /** So many of those found are passed over. */
  after: number;
  first: number;
  /** This one is included whatever the search. */
  pid: number | null;
}

type Row = Pick<ProcessRow, 'pid' | 'node' | 'command' | 'cpuMs' | 'memoryBytes'>;

interface ProcessPage<Of extends Row> {
  all: number;
  found: number;
  processes: Of[];
  /** The one asked for by its pid. */
  chosen: Of | null;
}

const byPid = (a: Row, b: Row): number => a.pid - b.pid;
/** Who uses most comes first; between equals a row keeps its place. */
const COMPARE: Record<ProcessOrder, (a: Row, b: Row) => number> = {
  pid: byPid,
  cpu: (a, b) => b.cpuMs - a.cpuMs || byPid(a, b),
  memory: (a, b) => b.memoryBytes - a.memoryBytes || byPid(a, b),
  command: (a, b) => (a.command < b.command ? -1 : a.command > b.command ? 1 : byPid(a, b)),
};

/** The requested page of a DRVM's processes. */
export function processPage<Of extends Row>(rows: readonly Of[], search: ProcessSearch): ProcessPage<Of> {
  const words = search.words.trim().toLowerCase();
  const found = rows.filter(
    ({ pid, command, node }) =>
      words === '' || String(pid) === words || node === words || command.toLowerCase().includes(words),
  );
  found.sort(COMPARE[search.order]);
  return {
    all: rows.length,
    found: found.length,
    processes: found.slice(search.after, search.after + search.first),
    chosen: rows.find(({ pid }) => pid === search.pid) ?? null,
  };
}
