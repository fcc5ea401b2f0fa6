/**
 * `<pool folder>/state`, which only the primary writes. The pool may hang, so no access is synchronous.
 *
 *     <name>.jsonl            the kind's process table (journal.ts)
 *     output/<pid>.<offset>   segments of the processes' output (output-log.ts)
 */
export interface StateFolder {
  readonly path: string;
  /** Runs one short piece of work at a time. @throws DrvsError when the pool hangs or is full */
  guard<T>(work: () => Promise<T>): Promise<T>;
  /** Present in a primary, which changes files only through state-files.ts. Both methods throw once it has a successor. */
  readonly term?: { requireLatest(): Promise<void>; draftFolder(): Promise<string> };
}

/** For `catch`: a missing file gives `value`. */
export const ifMissing =
  <T>(value: T) =>
  (error: NodeJS.ErrnoException): T => {
    if (error.code === 'ENOENT') return value;
    throw error;
  };
