/**
 * Enforces `ulimit -t` for restored processes, whose CPU time the kernel counts from zero again. Lowering their limits instead would
 * also lower those of their later children.
 */
import { join } from 'node:path';
import { type ProcessIdentity, readStat, signal } from '../../host/processes.js';
import { readText } from '../../host/sysfs.js';
import { replaceJson } from '../../supervisor/host/slice-folder.js';

/** The kernel's own signal comes soon enough for a process that has used less. */
const MIN_EARLIER_MS = 200;
/** `enforce` is called every second. A process that is this close to a limit is checked more often. */
const NEAR = { withinMs: 2_000, checkMs: 100 };

interface RestoredProcess extends ProcessIdentity {
  /** The CPU time that the kernel has not counted. */
  readonly earlierMs: number;
  /** SIGXCPU is repeated after each further second of CPU time. */
  nextWarningMs?: number;
}

export class CpuTimeLimits {
  readonly #file: string;
  #processes: RestoredProcess[] | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** @param bundle the task's, where the next agent finds the list */
  constructor(bundle: string) {
    this.#file = join(bundle, 'cpu-time.json');
  }

  /** @param facts of the restore (native/host/identity-times.c) */
  record(facts: Record<string, string>): void {
    this.#processes = Object.entries(facts).flatMap(([name, value]) => {
      const [pid, earlierMs] = [Number(/^#earlier ms of (\d+)$/.exec(name)?.[1]), Number(value)];
      const stat = pid && earlierMs >= MIN_EARLIER_MS ? readStat(pid) : null;
      return stat ? { pid, startTicks: stat.startTicks, earlierMs } : [];
    });
    if (this.#processes.length > 0) replaceJson(this.#file, this.#processes);
  }

  enforce(): void {
    clearTimeout(this.#timer);
    const known: RestoredProcess[] = this.#processes ?? JSON.parse(readText(this.#file) ?? '[]');
    const leftMs = known.map(enforceOn);
    this.#processes = known.filter((_, at) => leftMs[at] !== null);
    if (leftMs.some((ms) => ms !== null && ms < NEAR.withinMs))
      this.#timer = setTimeout(() => this.enforce(), NEAR.checkMs).unref();
  }
}

/** @returns the CPU time until its next signal; null if it has ended */
function enforceOn(restored: RestoredProcess): number | null {
  const stat = readStat(restored.pid);
  if (stat?.startTicks !== restored.startTicks) return null;
  const limits = /^Max cpu time +(\d+) +(\d+)?/m.exec(readText(`/proc/${restored.pid}/limits`) ?? '');
  if (limits === null) return Infinity;
  const warningMs = Math.max(1_000 * Number(limits[1]), restored.nextWarningMs ?? 0);
  const [hardMs, usedMs] = [1_000 * Number(limits[2] ?? Infinity), stat.cpuMs + restored.earlierMs];
  if (usedMs >= hardMs) {
    signal(restored, 'SIGKILL');
    return null;
  }
  if (usedMs >= warningMs && signal(restored, 'SIGXCPU')) restored.nextWarningMs = usedMs + 1_000;
  return Math.min(warningMs, hardMs) - usedMs;
}
