import { DrvsError, type MigrationResult } from '@drvs/contracts';
import { readSettings } from '../../../storage/files/settings-file.js';
import type { VfsControl } from '../../../storage/vfs/control.js';
import type { DrvmNode, Nodes } from '../../nodes/nodes.js';
import type { ProcessEntry, ProcessTable } from '../pm/table.js';
import type { TaskSupervisor } from '../rs/task-supervisor.js';
import { Balancer, type Move, type NodeSample } from './balancer.js';

/** A node that takes longer to respond neither gives nor takes a process. */
const SAMPLE_MS = 1_000;
/** One line: `off`, or `on` and the patience in seconds. */
const SETTINGS = '/etc/sched.conf';
const DEFAULT_PATIENCE_S = 10;
/** After a migration that was asked for from outside: the next step of a plan must find the nodes as it has left them. */
const STAND_BACK_MS = 60_000;
const MOVES_SHOWN = 20;
/** Ticks after which a sample, or a move, hangs: well beyond their own timeouts. */
const MAX_SAMPLE_TICKS = 5;
const MAX_MOVE_TICKS = 600;

export interface SchedOptions {
  readonly nodes: Nodes;
  readonly table: ProcessTable;
  readonly vfs: VfsControl;
  readonly supervisor: TaskSupervisor;
  /** @throws DrvsError when the process stays */
  move(entry: ProcessEntry, to: number): Promise<unknown>;
}

interface Round {
  ticksLeft: number;
}

/**
 * SCHED, the shell around the balancer: samples the nodes, and has processes moved. What must last is in its file and in
 * PM's table; a new primary starts its measurements afresh, and so does SCHED after a failure.
 */
export class Sched {
  readonly #o: SchedOptions;
  #balancer = new Balancer();
  #history: string[] = [];
  #standsBackUntil = 0;
  /** The sample and the moves that are in progress. */
  #round: Round | null = null;

  constructor(options: SchedOptions) {
    this.#o = options;
  }

  /** To be called each second. @param isInCharge whether this primary is still the DRVM's, and is not moving */
  tick(isInCharge: () => boolean): void {
    const { nodes, supervisor } = this.#o;
    if (this.#round !== null) {
      if (--this.#round.ticksLeft === 0) supervisor.failed('it did not respond');
      return;
    }
    if (nodes.count < 2 || !isInCharge()) return;
    const round = { ticksLeft: MAX_SAMPLE_TICKS };
    this.#round = round;
    this.#balance(round, () => this.#round === round && isInCharge())
      .catch((error: unknown) => supervisor.crashed(error))
      .finally(() => {
        if (this.#round === round) this.#round = null;
      });
  }

  /** Forgets what it has watched, and abandons its round. */
  renew(): void {
    this.#balancer = new Balancer();
    this.#round = null;
  }

  async #balance(round: Round, isInCharge: () => boolean): Promise<void> {
    const { nodes, table, supervisor } = this.#o;
    const open = table.live === 0 ? [] : nodes.responsive().filter(({ index }) => nodes.isOpen(index));
    const samples = (await Promise.all(open.map((node) => this.#sample(node)))).filter(
      (each) => each !== null,
    );
    if (!isInCharge()) return;
    const mayMove = () => isInCharge() && !this.#standsBack;
    const patienceS =
      mayMove() && samples.some(({ movable }) => movable.length > 0) ? this.#patienceS() : null;
    const moves = this.#balancer.step(
      samples,
      performance.now(),
      (patienceS ?? Number.POSITIVE_INFINITY) * 1000,
    );
    if (!this.#balancer.isSound) return supervisor.failed('its tables are damaged');
    const nonsense = moves.find((move) => !makesSense(move, samples));
    if (nonsense !== undefined)
      return supervisor.failed(`it returned an invalid reply: ${JSON.stringify(nonsense)}`);
    for (const move of moves) {
      round.ticksLeft = MAX_MOVE_TICKS;
      if (mayMove()) await this.#carryOut(move);
    }
  }

  /** An administrator or a plan moves processes. */
  standBack(): void {
    this.#standsBackUntil = performance.now() + STAND_BACK_MS;
  }

  /** Of any migration: it predicts what the next one will cost. */
  migrated({ bytes, totalMs }: MigrationResult): void {
    this.#o.supervisor.guard(() => this.#balancer.timed(bytes, totalMs));
  }

  /** The text of /proc/sched. */
  describe(): string {
    return this.#o.supervisor.guard(() => this.#describe()) ?? 'balancing begins anew\n';
  }

  #describe(): string {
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
    const description = `${pid} from ${nodes.nameOf(from)} to ${nodes.nameOf(to)}`;
    const line = await move(entry, to).then(
      () => `moved ${description}: to gain ${Math.round(gainMs)} ms for ${Math.round(costMs)} ms`,
      (error: unknown) => `could not move ${description}: ${DrvsError.from(error).message}`,
    );
    this.#history = [...this.#history, line].slice(-MOVES_SHOWN);
  }
}

/** Whether it takes a process that was offered to another node that was, for a gain. */
function makesSense({ pid, from, to, gainMs, costMs }: Move, samples: readonly NodeSample[]): boolean {
  const isOffered = samples.some(
    ({ index, movable }) => index === from && movable.some((each) => each.pid === pid),
  );
  return isOffered && to !== from && samples.some(({ index }) => index === to) && gainMs >= costMs;
}
