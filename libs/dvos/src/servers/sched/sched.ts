import { DrvsError, type MigrationResult } from '@drvs/contracts';
import type { DrvmNode, Nodes } from '../../nodes.js';
import { readSettings } from '../../settings-file.js';
import type { ProcessEntry, ProcessTable } from '../pm/table.js';
import type { VfsControl } from '../vfs/control.js';
import { Balancer, type Move, type NodeSample } from './balancer.js';

/** Between two samples; a node that takes longer to answer neither gives nor takes a process. */
export const SAMPLE_MS = 1_000;
/** One line: `off`, or `on` and the patience in seconds. */
const SETTINGS = '/etc/sched.conf';
const DEFAULT_PATIENCE_S = 10;
/** After a migration that was asked for from outside: the next step of a plan must find the nodes as it has left them. */
const STAND_BACK_MS = 60_000;
const MOVES_SHOWN = 20;

export interface SchedOptions {
  readonly nodes: Nodes;
  readonly table: ProcessTable;
  readonly vfs: VfsControl;
  /** @throws DrvsError when the process stays */
  move(entry: ProcessEntry, to: number): Promise<unknown>;
}

/**
 * SCHED, the shell around the balancer: samples the nodes, and has processes moved. What must last is in its file and in
 * PM's table; a new home watches the processes anew.
 */
export class Sched {
  readonly #o: SchedOptions;
  readonly #balancer = new Balancer();
  #history: string[] = [];
  #standsBackUntil = 0;
  #isBusy = false;

  constructor(options: SchedOptions) {
    this.#o = options;
  }

  /** To be called each SAMPLE_MS. @param isInCharge whether this home is still the DRVM's, and is not moving */
  async tick(isInCharge: () => boolean): Promise<void> {
    const { nodes, table } = this.#o;
    if (this.#isBusy || nodes.count < 2 || !isInCharge()) return;
    this.#isBusy = true;
    try {
      const open = table.live === 0 ? [] : nodes.responsive().filter(({ index }) => nodes.isOpen(index));
      const samples = (await Promise.all(open.map((node) => this.#sample(node)))).filter(
        (each) => each !== null,
      );
      const mayMove = () => isInCharge() && !this.#standsBack;
      const patienceS =
        mayMove() && samples.some(({ movable }) => movable.length > 0) ? this.#patienceS() : null;
      const moves = this.#balancer.step(
        samples,
        performance.now(),
        (patienceS ?? Number.POSITIVE_INFINITY) * 1000,
      );
      for (const move of moves) if (mayMove()) await this.#carryOut(move);
    } finally {
      this.#isBusy = false;
    }
  }

  /** An administrator or a plan moves processes. */
  standBack(): void {
    this.#standsBackUntil = performance.now() + STAND_BACK_MS;
  }

  /** Of any migration: it tells what the next one will cost. */
  migrated({ bytes, totalMs }: MigrationResult): void {
    this.#balancer.timed(bytes, totalMs);
  }

  /** The text of /proc/sched. */
  describe(): string {
    const patienceS = this.#patienceS();
    const state =
      patienceS === null ? 'off' : `${this.#standsBack ? 'paused' : 'on'}, patience ${patienceS} s`;
    const loads = this.#balancer.loads.map(
      ([index, load]) => `load ${this.#o.nodes.nameOf(index)} ${load.toFixed(2)}`,
    );
    return [`balancing ${state}`, ...loads, ...this.#history, ''].join('\n');
  }

  get #standsBack(): boolean {
    return performance.now() < this.#standsBackUntil;
  }

  /** Null: off, as it is with settings that cannot be read. */
  #patienceS(): number | null {
    try {
      const on = /^(?:on(?:\s+(\d+))?)?$/.exec(readSettings(this.#o.vfs, SETTINGS).trim());
      return on && Number(on[1] ?? DEFAULT_PATIENCE_S);
    } catch {
      return null;
    }
  }

  async #sample({ index, systask }: DrvmNode): Promise<NodeSample | null> {
    const counters = await systask(
      'systask.counters',
      { isRunningOnly: true },
      { timeoutMs: SAMPLE_MS },
    ).catch(() => null);
    if (counters === null) return null;
    const running = counters.processes.filter(({ state }) => state === 'running');
    const movable = running.flatMap((process) => {
      const entry = this.#movable(process.pid, index);
      return entry === null ? [] : [{ ...process, calls: process.ipc?.calls ?? 0, nodes: entry.terms.nodes }];
    });
    const { cpuMilli, memoryBytes, memoryLimitBytes } = counters;
    return { index, cpuMilli, runnable: running.length, freeBytes: memoryLimitBytes - memoryBytes, movable };
  }

  #movable(pid: number, from: number): ProcessEntry | null {
    const entry = this.#o.table.byPid(pid);
    return entry?.state === 'alive' && entry.index === from && !entry.isPlaced ? entry : null;
  }

  async #carryOut({ pid, from, to, gainMs, costMs }: Move): Promise<void> {
    const { nodes, move } = this.#o;
    // The moves before this one have taken their time.
    const entry = this.#movable(pid, from);
    if (entry === null || !nodes.isOpen(to) || entry.terms.nodes?.includes(to) === false) return;
    const way = `${pid} from ${nodes.nameOf(from)} to ${nodes.nameOf(to)}`;
    const line = await move(entry, to).then(
      () => `moved ${way}: to gain ${Math.round(gainMs)} ms for ${Math.round(costMs)} ms`,
      (error: unknown) => `could not move ${way}: ${DrvsError.from(error).message}`,
    );
    this.#history = [...this.#history, line].slice(-MOVES_SHOWN);
  }
}
