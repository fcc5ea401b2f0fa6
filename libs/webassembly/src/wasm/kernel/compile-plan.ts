import { type CompileCost, FREE_COMPILER_BYTES } from '../../loader/compile-cost.js';

/** The optimizer gets at most this part of the free memory: the rest is for the program's data. */
const OPTIMIZER_SHARE = 1 / 4;
/** Beyond this, one function also occupies it for many seconds. */
const MAX_OPTIMIZER_BYTES = 512 * 1024 * 1024;

/** How a container compiles a program within its memory. */
export interface CompilePlan {
  /** Functions that the optimizer has no room for. */
  readonly baselineOnly: readonly number[];
  /** While processes run it: its code, and the optimizer's working memory. */
  readonly runningBytes: number;
  /** At the peak of loading it. */
  readonly loadingBytes: number;
}

export function planCompilation({ residentBytes, expensive }: CompileCost, freeBytes: number): CompilePlan {
  const budget = Math.min(MAX_OPTIMIZER_BYTES, (freeBytes - residentBytes) * OPTIMIZER_SHARE);
  const excluded = expensive.filter(({ optimizerBytes }) => optimizerBytes > budget);
  const optimizer = expensive.reduce(
    (max, { optimizerBytes }) => (optimizerBytes > budget ? max : Math.max(max, optimizerBytes)),
    0,
  );
  // The calling thread and one background thread compile at the same time.
  const [first = 0, second = 0] = excluded.map(({ baselineBytes }) => baselineBytes).sort((a, b) => b - a);
  const withCompiler = (bytes: number): number => residentBytes + Math.max(0, bytes - FREE_COMPILER_BYTES);
  return {
    baselineOnly: excluded.map(({ index }) => index),
    runningBytes: withCompiler(optimizer),
    loadingBytes: withCompiler(Math.max(optimizer, first + second)),
  };
}
