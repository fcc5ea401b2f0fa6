import type { Result } from 'execa';

export interface ProgramOutcome {
  code: number | null;
  /** Why it has no exit code: it could not be started, or its time was over. */
  failure: string | null;
  stdout: string;
  stderr: string;
}

const MAX_OUTPUT_BYTES = 64 * 1024;
/** A program that prints more is stopped. */
const MAX_PRINTED_BYTES = 16 * 1_048_576;
const KILL_AFTER_MS = 2_000;

/**
 * Runs a program without a shell: each argument is one word whatever is in it. It gets the variables that are named
 * here and no others, ends within `withinMs`, and of what it prints the first 64 KiB are kept.
 */
export async function runProgram(
  argv: readonly string[],
  env: Readonly<Record<string, string>>,
  withinMs: number,
  signal: AbortSignal,
): Promise<ProgramOutcome> {
  const { execa } = await import('execa');
  const [program = '', ...args] = argv;
  const { PATH, HOME, LANG, TZ } = process.env;
  const result = await execa(program, args, {
    env: { PATH, HOME, LANG, TZ, ...env },
    extendEnv: false,
    stdin: 'ignore',
    timeout: withinMs,
    cancelSignal: signal,
    killDescendants: true,
    cleanup: false,
    forceKillAfterDelay: KILL_AFTER_MS,
    maxBuffer: MAX_PRINTED_BYTES,
    stripFinalNewline: false,
    reject: false,
  });
  const failure = failureOf(result, withinMs);
  return {
    code: failure === null ? result.exitCode! : null,
    failure,
    stdout: (result.stdout ?? '').slice(0, MAX_OUTPUT_BYTES),
    stderr: (result.stderr ?? '').slice(0, MAX_OUTPUT_BYTES),
  };
}

/** Without the command line that execa's own messages have. */
function failureOf(result: Result, withinMs: number): string | null {
  if (result.timedOut) return `it did not exit within ${withinMs / 1000} s`;
  if (result.isCanceled) return 'it was aborted';
  if (result.isMaxBuffer) return 'it printed too much';
  if (result.signal) return `it was killed by ${result.signal}`;
  return result.exitCode === undefined ? `it cannot be started: ${result.originalMessage}` : null;
}
