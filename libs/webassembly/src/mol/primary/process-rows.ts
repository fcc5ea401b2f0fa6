/** The process table as `drvs ps` shows it. */
import type { ProcessRow } from '@drvs/contracts';
import type { TtyControl } from '../../storage/tty/main.js';
import type { Nodes } from '../nodes/nodes.js';
import type { Counters } from '../nodes/systask.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';

/** A node that does not report its counters within this is shown as it was last seen. */
export const COUNTERS_TIMEOUT_MS = 2_000;

export async function countersOn(nodes: Nodes, index: number): Promise<Counters[]> {
  const { systask } = nodes.at(index);
  return (await systask('systask.counters', {}, { timeoutMs: COUNTERS_TIMEOUT_MS })).processes;
}

export async function listProcesses(
  table: ProcessTable,
  nodes: Nodes,
  replicationOf: (entry: ProcessEntry) => ProcessRow['replication'],
): Promise<ProcessRow[]> {
  const states = new Map<number, Counters>();
  const indexes = new Set([...table.alive()].map(({ index }) => index));
  await Promise.all(
    [...indexes].map(async (index) => {
      if (!nodes.isResponsive(index)) return;
      try {
        const processes = await countersOn(nodes, index);
        for (const counters of processes) states.set(counters.endpoint, counters);
      } catch {
        // Busy or just lost: its processes are shown as they were seen last.
      }
    }),
  );
  const entries = [...table.present()];
  return rowsOf(nodes, entries, states).map((row, at) => {
    const replication = replicationOf(entries[at]!);
    return replication === undefined ? row : { ...row, replication };
  });
}

/** Those whose output is still kept. */
export function listEnded(table: ProcessTable, nodes: Nodes, tty: TtyControl, limit: number): ProcessRow[] {
  const logs = new Set(tty.pids());
  const ended = table.history().filter(({ pid }) => logs.has(pid));
  return rowsOf(nodes, ended.slice(-limit).reverse(), new Map());
}

function rowsOf(
  nodes: Nodes,
  entries: readonly ProcessEntry[],
  states: ReadonlyMap<number, Counters>,
): ProcessRow[] {
  return entries.map((entry) => {
    const seen = states.get(entry.endpoint);
    if (seen) {
      entry.cpuMs = seen.cpuMs;
      entry.memoryBytes = seen.memoryBytes;
    }
    const state = entry.state === 'alive' ? (seen?.state ?? 'running') : entry.state;
    return {
      pid: entry.pid,
      ppid: entry.ppid,
      node: nodes.nameOf(entry.index),
      state: state === 'ended' ? 'zombie' : state,
      cpuMs: Math.round(entry.cpuMs),
      memoryBytes: entry.memoryBytes,
      command: entry.command,
      endpoint: entry.endpoint,
      startedAt: new Date(entry.startedAt).toISOString(),
      exitCode: entry.ending?.exitCode ?? null,
      signal: entry.ending?.signal ?? null,
    };
  });
}
