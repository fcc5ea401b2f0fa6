import { SIGKILL } from '../../abi/signals.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import { DAMAGED, JUST_STARTING, MISSING } from './exit-reasons.js';
import type { PrimaryOptions } from './primary.js';
import type { ProcessExits } from './process-exits.js';
import { countersOn } from './process-rows.js';

interface ReconcilerOptions extends Pick<PrimaryOptions, 'nodes' | 'vfs' | 'ds'> {
  readonly table: ProcessTable;
  readonly exits: ProcessExits;
}

/** After a change of primary or a restart of the servers: ends the processes on which the tables and the nodes disagree. */
export class Reconciler {
  constructor(private readonly o: ReconcilerOptions) {}

  /** @returns processes that are on the node and that nobody knows. */
  async strangersOn(index: number): Promise<number[]> {
    const processes = await countersOn(this.o.nodes, index);
    return processes
      .map(({ endpoint }) => endpoint)
      .filter((endpoint) => this.o.table.byEndpoint(endpoint as ProcessEntry['endpoint']) === undefined);
  }

  async endStranger(index: number, endpoint: number): Promise<void> {
    if (this.o.table.byEndpoint(endpoint as ProcessEntry['endpoint']) === undefined)
      await this.kill(index, endpoint);
  }

  /** @returns the processes that should be on the node and are not among those that it counts. */
  async missingOn(index: number): Promise<ProcessEntry[]> {
    const before = this.o.table.aliveOn(index).filter(({ state }) => state === 'alive');
    const processes = await countersOn(this.o.nodes, index);
    const present = new Set(processes.map(({ endpoint }) => endpoint));
    return before.filter(
      ({ endpoint, state, index: now }) => state === 'alive' && now === index && !present.has(endpoint),
    );
  }

  /** Of one whose end was never told. */
  endMissing(entry: ProcessEntry): void {
    if (entry.ending === null) this.o.exits.end(entry, MISSING);
  }

  /** Processes of which PM's row or VFS's is lost cannot go on. */
  endStrays(): void {
    const { vfs, nodes } = this.o;
    for (const { endpoint, index } of this.o.table.alive())
      if (!vfs.has(endpoint)) void this.kill(index, endpoint, DAMAGED);
    for (const endpoint of vfs.endpoints()) {
      if (this.o.table.byEndpoint(endpoint) !== undefined) continue;
      vfs.detach(endpoint);
      this.o.ds.detach(endpoint);
      for (const { index } of nodes.up()) void this.kill(index, endpoint, DAMAGED);
    }
  }

  kill(index: number, endpoint: number, reason = JUST_STARTING): Promise<unknown> {
    const { systask } = this.o.nodes.at(index);
    return systask('systask.signal', { endpoint, signal: SIGKILL, reason }).catch(() => undefined);
  }
}
