/**
 * Which running processes are to move, decided by samples and their times alone.
 *
 * A process's slowdown on a node is the time that a millisecond of CPU takes it there: those who want to run for each CPU.
 * It moves when another node, with it, is faster by a margin, and what it gains there pays for the move. It is expected
 * to need as much CPU again as it has had, so the young and the large stay.
 */
import { DecayingAverage } from '@drvs/drvmm-core';

/** Of all averages. */
const TIME_CONSTANT_MS = 3_000;
/** The other node must be so many times as fast: no move is worth undoing. */
const MARGIN = 1.2;
/** The gain must be so many times the cost: it is a guess, and both nodes work for the move. */
const PAYBACK = 2;
/** The steps of a migration, without the image. */
const MOVE_MS = 10;
/** Until an image has been timed: 50 MB/s. */
const FIRST_BYTES_PER_MS = 50_000;
/** A smaller image says nothing about the link. */
const MIN_TIMED_BYTES = 1024 * 1024;
/** What a message may cost more after a move: a round trip on a LAN. */
const CALL_MS = 0.2;
/** In fewer of the samples a process wants the CPU too seldom to be watched. */
const MIN_BUSY = 0.5;
/** Below this load a process has had its node to itself, but for passers-by, and stays. */
const CROWDED = 1.5;
const MOVES_AT_ONCE = 4;

/** A process that wants the CPU, and that nobody has put where it is. */
interface ProcessSample {
  readonly pid: number;
  readonly cpuMs: number;
  /** IPC calls so far; the count goes round. */
  readonly calls: number;
  readonly memoryBytes: number;
  /** Where it may be; null: anywhere. */
  readonly nodes: readonly number[] | null;
}

/** A node that may give and take processes. */
export interface NodeSample {
  readonly index: number;
  readonly cpuMilli: number;
  /** All who want the CPU, movable or not. */
  readonly runnable: number;
  readonly freeBytes: number;
  readonly movable: readonly ProcessSample[];
}

export interface Move {
  readonly pid: number;
  readonly from: number;
  readonly to: number;
  /** By how much sooner the process is expected to be done, and how long the move is expected to take. */
  readonly gainMs: number;
  readonly costMs: number;
}

interface Watch {
  readonly index: number;
  readonly sinceMs: number;
  readonly busy: DecayingAverage;
  readonly callsPerCpuMs: DecayingAverage;
  last: ProcessSample;
}

/** A node as it will be after the moves chosen so far. Of its present and average load, the one counts that speaks against moving. */
interface Forecast {
  readonly index: number;
  readonly cpus: number;
  minLoad: number;
  maxLoad: number;
  freeBytes: number;
}

export class Balancer {
  private averages = new Map<number, DecayingAverage>();
  private readonly watches = new Map<number, Watch>();
  private bytesPerMs = FIRST_BYTES_PER_MS;

  /** How many have wanted the CPU of late, by the index of each node of the latest sample. */
  get loads(): [index: number, load: number][] {
    return [...this.averages].map(([index, { value }]) => [index, value]);
  }

  /** Whether its figures are figures. What it has of a process is replaced by each sample, or shows in the moves. */
  get isSound(): boolean {
    return (
      this.bytesPerMs > 0 &&
      this.loads.every(([, load]) => load >= 0) &&
      [...this.watches.values()].every(
        ({ sinceMs, callsPerCpuMs }) => sinceMs >= 0 && callsPerCpuMs.value >= 0,
      )
    );
  }

  /**
   * Takes a sample of the nodes. @returns the moves to make before the next one
   * @param patienceMs for how long a process must have been busy on its node, also after a move that has failed
   */
  step(nodes: readonly NodeSample[], nowMs: number, patienceMs: number): Move[] {
    this.averages = new Map(nodes.map(({ index }) => [index, this.averages.get(index) ?? average()]));
    const forecasts = new Map<number, Forecast>();
    for (const { index, cpuMilli, runnable, freeBytes } of nodes) {
      const load = this.averages.get(index)!;
      load.add(runnable, nowMs);
      const [minLoad, maxLoad] = [Math.min(runnable, load.value), Math.max(runnable, load.value)];
      forecasts.set(index, { index, cpus: cpuMilli / 1000, minLoad, maxLoad, freeBytes });
    }
    const due = this.#watch(nodes, nowMs).filter(
      ({ sinceMs }) => nowMs > sinceMs && nowMs - sinceMs >= patienceMs,
    );
    const moves: Move[] = [];
    while (moves.length < MOVES_AT_ONCE) {
      const move = this.#bestMove(
        due.filter(({ last }) => this.watches.has(last.pid)),
        forecasts,
      );
      if (move === null) break;
      const target = forecasts.get(move.to)!;
      target.maxLoad++;
      target.freeBytes -= this.watches.get(move.pid)!.last.memoryBytes;
      forecasts.get(move.from)!.minLoad--;
      this.watches.delete(move.pid);
      moves.push(move);
    }
    return moves;
  }

  /** An image has taken so long, whoever had it moved. */
  timed(bytes: number, ms: number): void {
    if (bytes >= MIN_TIMED_BYTES && ms > 0) this.bytesPerMs = bytes / ms;
  }

  /** @returns the watches of the processes in this sample */
  #watch(nodes: readonly NodeSample[], nowMs: number): Watch[] {
    const seen = new Set<Watch>();
    for (const { index, movable } of nodes) {
      for (const process of movable) {
        let watch = this.watches.get(process.pid);
        if (watch?.index !== index || process.calls < watch.last.calls) {
          watch = { index, sinceMs: nowMs, busy: average(), callsPerCpuMs: average(), last: process };
          this.watches.set(process.pid, watch);
        }
        const cpuMs = process.cpuMs - watch.last.cpuMs;
        if (cpuMs > 0) watch.callsPerCpuMs.add((process.calls - watch.last.calls) / cpuMs, nowMs);
        watch.last = process;
        seen.add(watch);
      }
    }
    for (const [pid, watch] of this.watches) {
      watch.busy.add(seen.has(watch) ? 1 : 0, nowMs);
      if (watch.busy.value < MIN_BUSY) this.watches.delete(pid);
    }
    return [...seen];
  }

  #bestMove(watches: readonly Watch[], forecasts: ReadonlyMap<number, Forecast>): Move | null {
    const withOneMore = ({ maxLoad, cpus }: Forecast) => slowdown(maxLoad + 1, cpus);
    const targets = [...forecasts.values()].sort((a, b) => withOneMore(a) - withOneMore(b));
    let best: Move | null = null;
    for (const { index: from, last, callsPerCpuMs } of watches) {
      const { pid, cpuMs, memoryBytes, nodes } = last;
      const { minLoad, cpus } = forecasts.get(from)!;
      const target = targets.find(
        ({ index, freeBytes }) =>
          index !== from && freeBytes >= memoryBytes && (nodes?.includes(index) ?? true),
      );
      if (target === undefined || minLoad < CROWDED) continue;
      const here = slowdown(minLoad, cpus);
      const there = withOneMore(target) + callsPerCpuMs.value * CALL_MS;
      const gainMs = cpuMs * (here - there);
      const costMs = MOVE_MS + memoryBytes / this.bytesPerMs;
      if (here < MARGIN * there || gainMs < PAYBACK * costMs) continue;
      if (best === null || gainMs / costMs > best.gainMs / best.costMs)
        best = { pid, from, to: target.index, gainMs, costMs };
    }
    return best;
  }
}

const average = () => new DecayingAverage(TIME_CONSTANT_MS);

/** No process uses more than one CPU. */
const slowdown = (load: number, cpus: number): number => Math.max(1, load / cpus);
