import { setTimeout as sleep } from 'node:timers/promises';
import { SIGKILL } from '@drvs/dvos/processes';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import { DAMAGED, JUST_STARTING, MISSING } from './exit-reasons.js';
import type { PrimaryOptions } from './primary.js';
import type { ProcessExits } from './process-exits.js';
import { countersOn } from './process-rows.js';

export const RECONCILE_AFTER_MS = 3_000;

interface ReconcilerOptions extends Pick<PrimaryOptions, 'nodes' | 'vfs' | 'ds'> {
  readonly table: ProcessTable;
  readonly exits: ProcessExits;
}

/** After a change of primary or a restart of the servers: ends the processes on which the tables and the nodes disagree. */
export class Reconciler {
  constructor(private readonly o: ReconcilerOptions) {}

  /**
   * A container that lost contact with the former primary has ended its processes without reporting it, and a lost primary may
   * have started processes that no table lists. Ends those that are missing or unknown in two checks.
   */
  async reconcile(index: number): Promise<void> {
    const missing = new Set(await this.#missingOn(index));
    const unknown = new Set(await this.#unknownOn(index));
    if (missing.size + unknown.size === 0) return;
    await sleep(RECONCILE_AFTER_MS);
    for (const entry of await this.#missingOn(index))
      if (missing.has(entry) && entry.ending === null) this.o.exits.end(entry, MISSING);
    for (const endpoint of await this.#unknownOn(index))
      if (unknown.has(endpoint) && this.#isUnknown(endpoint)) await this.kill(index, endpoint);
  }

  async #unknownOn(index: number): Promise<number[]> {
    const processes = await countersOn(this.o.nodes, index);
    return processes.map(({ endpoint }) => endpoint).filter((endpoint) => this.#isUnknown(endpoint));
  }

  #isUnknown(endpoint: number): boolean {
    return this.o.table.byEndpoint(endpoint as ProcessEntry['endpoint']) === undefined;
  }

  async #missingOn(index: number): Promise<ProcessEntry[]> {
    const before = this.o.table.aliveOn(index).filter(({ state }) => state === 'alive');
    const processes = await countersOn(this.o.nodes, index);
    const present = new Set(processes.map(({ endpoint }) => endpoint));
    return before.filter(
      ({ endpoint, state, index: now }) => state === 'alive' && now === index && !present.has(endpoint),
    );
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
