import type { Slice } from '../../gen/client.js';

/** Idle: what is used is at most this part of what is held, or so little that it is the DVOS's own. */
const IDLE_SHARE = 0.02;
const IDLE_CPU_MILLI = 20;
/** A single program uses only one slice, and the sum over a large DRVM would hide it. */
const BUSY_CPU_MILLI = 250;
const BUSY_SHARE = 0.8;

export function isIdle(
  slices: readonly Pick<Slice, 'cpuMilli' | 'usedCpuMilli'>[],
  allowedCpuMilli = IDLE_CPU_MILLI,
): boolean {
  const held = slices.reduce((sum, { cpuMilli }) => sum + cpuMilli, 0);
  const used = slices.reduce((sum, { usedCpuMilli }) => sum + usedCpuMilli, 0);
  const hasBusySlice = slices.some(
    ({ cpuMilli, usedCpuMilli }) => usedCpuMilli > Math.min(BUSY_CPU_MILLI, cpuMilli * BUSY_SHARE),
  );
  return !hasBusySlice && used <= Math.max(allowedCpuMilli * slices.length, held * IDLE_SHARE);
}

/** JupyterLab and VS Code, open but unused, take half of this with their supervisor, and more whenever a page polls. */
const QUIET_CPU_MILLI = 100;

/** For a suspension, which loses nothing. One sample above the limit does not count, unless a program is busy. */
export class QuietWatch {
  readonly #loud = new Set<string>();

  /** Call it once for each sample. */
  isQuiet(drvmId: string, slices: Parameters<typeof isIdle>[0]): boolean {
    const wasLoud = this.#loud.delete(drvmId);
    if (isIdle(slices, QUIET_CPU_MILLI)) return true;
    this.#loud.add(drvmId);
    return !wasLoud && isIdle(slices, BUSY_CPU_MILLI);
  }
}
