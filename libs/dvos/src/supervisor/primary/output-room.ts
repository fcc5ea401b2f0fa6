/** Keeps the stored output of runs within the disk limit. Past it, a task's writes block until there is room, so nothing is dropped. */
import { DrvsError } from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from './parts.js';
import type { Task } from './task.js';

const MIB = 1_048_576;
/** A task may print this much without a check, as its start has had one. */
const FREE_BYTES = MIB;
/** Room is reserved in such steps. One is more than an init holds, which must pass before the task's exit does. */
const STEP_BYTES = 4 * MIB;
/** Each refusal measures `/home`, so the pause is also a multiple of the time that this took. */
const RETRY = { minMs: 3_000, factor: 4 };

const REMEDY =
  'It continues when files are removed, output is deleted with `drvs output --delete`, or the disk grows';

interface Allowance {
  bytes: number;
  /** A task that is told to end gets one step without room. */
  hasHadLastStep: boolean;
}

export class OutputRoom {
  readonly #allowances = new WeakMap<Task, Allowance>();

  constructor(private readonly deps: Parts<'table' | 'files' | 'signal' | 'announce'>) {}

  /** Call it before the task's `pace`. */
  charge(task: Task, bytes: number): void {
    if (!task.record.keepsOutput) return;
    if (!this.#allowances.has(task)) this.#allowances.set(task, { bytes: FREE_BYTES, hasHadLastStep: false });
    const allowance = this.#allowances.get(task)!;
    allowance.bytes -= bytes;
    if (allowance.bytes > 0 || task.isOutOfRoom) return;
    task.isOutOfRoom = true;
    this.#awaitRoom(task, allowance).catch((error: unknown) => {
      if (!this.deps.signal.aborted) logFailure(`reserving room for the output of task ${task.pid}`)(error);
    });
  }

  async #awaitRoom(task: Task, allowance: Allowance): Promise<void> {
    const { signal, announce, table } = this.deps;
    const needsNoRoom = (): boolean =>
      task.state === 'ended' || (task.isSignalled && !allowance.hasHadLastStep);
    // A primary that takes over after a failure must find `keepsOutput`.
    if (task.log.end < FREE_BYTES + STEP_BYTES) table.saveLater(task);
    for (let tries = 0; ; tries++) {
      const beganMs = performance.now();
      const refusal = await this.#reserve(task);
      if (refusal === undefined) break;
      if (tries === 0)
        announce(
          'process.limited',
          task,
          `${task.command} waits, because its output does not fit: ${refusal}. ${REMEDY}`,
        );
      const pauseMs = Math.max(RETRY.minMs, RETRY.factor * (performance.now() - beganMs));
      if (!(await task.changes.within(pauseMs, needsNoRoom, signal))) continue;
      allowance.hasHadLastStep = true;
      break;
    }
    allowance.bytes += STEP_BYTES;
    task.isOutOfRoom = false;
    task.pace();
  }

  /** @returns why there is no room for another step */
  #reserve({ uid }: Task): Promise<string | undefined> {
    return this.deps.files.reserveOutput(STEP_BYTES, uid).then(
      () => undefined,
      (error: unknown) => {
        const { code, message } = DrvsError.from(error);
        return code === 'InsufficientResources' ? 'the disk limit is reached' : message;
      },
    );
  }
}
