import { formatEndpoint, NONE, SYSTASK } from '@drvs/drvmm-core';
import type { ProcInstance, ProcView, ServiceRow } from '../../storage/vfs/procfs.js';
import type { DrvmNode, Nodes } from '../nodes/nodes.js';
import type { NodeCounters } from '../nodes/systask.js';
import type { ProcessTable } from '../servers/pm/table.js';

/** A node that does not report its counters within this is shown without them. */
const COUNTERS_TIMEOUT_MS = 1_000;

/** The in-sync replicas. */
export interface Copies {
  readonly wanted: number;
  readonly indexes: readonly number[];
  /** How many batches each has still to take. */
  readonly lags: readonly number[];
  readonly copied: { readonly sentBytes: number; readonly usedBytes: number } | null;
}

/** Asks all nodes what their processes do, for /proc. */
export async function snapshotSystem(
  primary: number,
  nodes: Nodes,
  table: ProcessTable,
  services: readonly ServiceRow[],
  startedAt: number,
  copies: () => Copies | null,
): Promise<Omit<ProcView, 'sched'>> {
  const responses = await Promise.all(
    nodes.all().map(async (node) => ({ node, counters: await ask(nodes, node) })),
  );
  const seen = new Map(
    responses.flatMap(({ counters }) =>
      (counters?.processes ?? []).map((each) => [each.endpoint as number, each]),
    ),
  );
  const { wanted = 0, indexes = [], lags = [], copied = null } = copies() ?? {};
  return {
    replicas: { wanted: wanted + 1, names: indexes.map((index) => nodes.nameOf(index)), copied },
    uptimeMs: Date.now() - startedAt,
    services: [...services, ...responses.flatMap(tasksOf), ...responses.flatMap(driversOf)],
    fleets: services.flatMap(({ name, asked }): ProcInstance[] => [
      { server: name, node: nodes.nameOf(primary), role: 'home', lag: 0, answered: asked },
      ...(name === 'RS' ? [] : indexes).map((index, place): ProcInstance => {
        const reads = responses.find(({ node }) => node.index === index)?.counters?.reads;
        const answered = name === 'VFS' ? reads?.vfs : name === 'PM' ? reads?.pm : undefined;
        const role = name === 'VFS' || name === 'PM' ? 'reader' : 'copy';
        return { server: name, node: nodes.nameOf(index), role, lag: lags[place]!, answered: answered ?? 0 };
      }),
    ]),
    nodes: responses.map(({ node: { index, name }, counters }) => ({
      index,
      name,
      cpuMilli: counters?.cpuMilli ?? 0,
      memoryBytes: counters?.memoryLimitBytes ?? 0,
      usedBytes: counters?.memoryBytes ?? 0,
      runnable: counters?.runnable ?? 0,
    })),
    processes: [...table.present()].map((entry) => {
      const now = seen.get(entry.endpoint);
      const { pid, ppid, pgid, sid, command, state, credentials } = entry;
      return {
        pid,
        ppid,
        pgid,
        sid,
        credentials,
        command,
        node: nodes.nameOf(entry.index),
        state: state === 'alive' ? (now?.state ?? 'running') : state === 'ended' ? 'zombie' : state,
        cpuMs: now?.cpuMs ?? entry.cpuMs,
        memoryBytes: now?.memoryBytes ?? entry.memoryBytes,
        ipc: now?.ipc,
        io: now?.io,
        isPlaced: entry.isPlaced,
        nice: entry.terms.nice,
      };
    }),
  };
}

/** SCHED and INET, which have no endpoints of their own. */
function tasksOf({ counters }: { counters: NodeCounters | null }): ServiceRow[] {
  return (counters?.tasks ?? []).map((task) => ({ ...task, endpoint: NONE, asked: 0 }));
}

/** As RS lists the servers: the drivers of a node, once they have failed. */
function driversOf({ node, counters }: { node: DrvmNode; counters: NodeCounters | null }): ServiceRow[] {
  if (counters === null || counters.drivers.lastFailure === '') return [];
  const endpoint = SYSTASK(node.index);
  return [{ name: formatEndpoint(endpoint), endpoint, ...counters.drivers, asked: 0 }];
}

async function ask(nodes: Nodes, { index, systask }: DrvmNode): Promise<NodeCounters | null> {
  if (!nodes.isResponsive(index)) return null;
  return systask('systask.counters', {}, { timeoutMs: COUNTERS_TIMEOUT_MS }).catch(() => null);
}
