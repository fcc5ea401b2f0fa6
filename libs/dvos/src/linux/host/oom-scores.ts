/**
 * Makes the OOM killer choose the task that grows, when a slice's tasks together run out of memory.
 *
 * The kernel kills the process with the highest sum of its memory and `oom_score_adj` thousandths of the limit, in cgroup v1
 * and v2 alike (mm/oom_kill.c). Commands start at 1000 and an init stays at 0. Each measurement lowers the adjustment of a
 * process by what it holds, so the kernel compares only what they have taken since. The task that has grown most of late
 * gets a head start, which catches slow growth and growth in `/tmp`. The tasks of jobs have limits of their own, so they come last.
 * A process with a sizeable child comes after that child, so that a notebook loses its kernel and not its server.
 * A task on borrowed memory comes first, also when the whole node runs out of memory.
 */
import { writeFileSync } from 'node:fs';
import type { TaskUsage } from '@drvs/contracts';
import { readText } from '../../host/sysfs.js';
import { kibibytes } from './checkpoint/proc-fields.js';
import type { Task } from './task.js';

const MAX_ADJUSTMENT = 1_000;
/** Smaller tasks are left alone, which bounds the work of a measurement. */
const MIN_SHARE = 0.01;
const MAX_PROCESSES = 512;
const HEAD_START_SHARE = 0.02;
/** More than the resident memory of a small command. */
const MIN_HEAD_START_BYTES = 8 * 1_048_576;
const GROWTH_HALF_LIFE_MS = 2_000;
/** So that a large allocation that has finished does not outweigh one in progress. */
const MAX_REMEMBERED_BYTES = 8 * 1_048_576;
/** Less than a notebook's kernel, and more than a shell or a small tool. */
const SIZEABLE_BYTES = 16 * 1_048_576;
/** Less is noise. */
const MIN_GROWTH_BYTES = 65_536;

interface History {
  bytes: number;
  atMs: number;
  growthBytes: number;
  /** Its new processes inherit an adjustment, so it stays in the ranking. */
  isRanked: boolean;
}

interface Measured {
  pid: number;
  parent: number;
  bytes: number;
}

type Ranked = Pick<Task, 'group' | 'wasStarted'> & Partial<Pick<Task, 'identity' | 'loan'>>;

export class OomScores {
  readonly #histories = new WeakMap<Ranked, History>();

  constructor(private readonly proc = '/proc') {}

  update(
    usages: ReadonlyMap<Ranked, Pick<TaskUsage, 'memoryBytes'>>,
    limitBytes: number,
    nowMs = performance.now(),
  ): void {
    let [grower, mostBytes]: [Ranked | null, number] = [null, MIN_GROWTH_BYTES];
    const ranked: Ranked[] = [];
    for (const [task, { memoryBytes: bytes }] of usages) {
      const last = this.#histories.get(task) ?? { bytes: 0, atMs: nowMs, growthBytes: 0, isRanked: false };
      const decay = 0.5 ** ((nowMs - last.atMs) / GROWTH_HALF_LIFE_MS);
      const kept = Math.min(last.growthBytes, MAX_REMEMBERED_BYTES) * decay;
      const growthBytes = Math.max(0, kept + bytes - last.bytes);
      // CRIU must be free to restore the adjustments itself.
      const isRanked = last.isRanked || (bytes >= limitBytes * MIN_SHARE && task.wasStarted);
      this.#histories.set(task, { bytes, atMs: nowMs, growthBytes, isRanked });
      if (isRanked) ranked.push(task);
      if (growthBytes > mostBytes && !task.identity?.reservation) [grower, mostBytes] = [task, growthBytes];
    }
    const headStartBytes = Math.max(MIN_HEAD_START_BYTES, limitBytes * HEAD_START_SHARE);
    for (const task of ranked) {
      const processes = task.group
        .pids()
        .slice(0, MAX_PROCESSES)
        .flatMap((pid) => this.#read(pid) ?? []);
      const parents = new Set(
        processes.flatMap(({ bytes, parent }) => (bytes >= SIZEABLE_BYTES ? parent : [])),
      );
      const jobLeadBytes = task.identity?.reservation && (task.loan ? limitBytes : -limitBytes);
      for (const each of processes) {
        const leadBytes = parents.has(each.pid) ? -headStartBytes : task === grower ? headStartBytes : 0;
        this.#adjust(each, jobLeadBytes ?? leadBytes, limitBytes);
      }
    }
  }

  /** Undefined for an init, and for a process that has exited. */
  #read(pid: number): Measured | undefined {
    const status = readText(`${this.proc}/${pid}/status`) ?? '';
    const innerPid = Number(/^NSpid:.*\d\s+(\d+)$/m.exec(status)?.[1]);
    if (!(innerPid > 1)) return undefined;
    const bytes = kibibytes(status, 'VmRSS') + kibibytes(status, 'VmPTE') + kibibytes(status, 'VmSwap');
    return { pid, bytes, parent: Number(/^PPid:\s+(\d+)$/m.exec(status)?.[1]) };
  }

  #adjust({ pid, bytes }: Measured, headStartBytes: number, limitBytes: number): void {
    const adjustment = Math.floor(MAX_ADJUSTMENT * (1 - Math.max(0, bytes - headStartBytes) / limitBytes));
    try {
      writeFileSync(`${this.proc}/${pid}/oom_score_adj`, String(Math.max(1, adjustment)));
    } catch {
      // It has exited meanwhile.
    }
  }
}
