import { spawn } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { DrvsError, msg } from '@drvs/contracts';

/** The end of a program's standard error that is kept for the message. */
const MAX_STDERR_LENGTH = 4_000;
/** After SIGINT, a program has this long to remove its locks. */
const KILL_AFTER_MS = 10_000;

export interface Program {
  command: string;
  args: readonly string[];
  env: NodeJS.ProcessEnv;
  signal: AbortSignal;
  /** What to do when it is not installed. */
  installHint: string;
  errorOf(stderr: string): DrvsError;
  /** Called when it has succeeded, but written to its standard error. */
  onWarning?(): void;
}

/**
 * Runs a program while `use` feeds or reads it. When `use` fails the program is interrupted with its input still open, so that
 * it does not take half an input for the whole. When the program fails, its error wins over the broken pipe that `use` sees.
 */
export async function runProgram<T>(
  { command, args, env, signal, installHint, errorOf, onWarning }: Program,
  use: (stdout: Readable, stdin: Writable) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const child = spawn(command, args, { env, cwd: '/' });
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-MAX_STDERR_LENGTH);
  });
  let hasHungUp = false;
  const hungUp = (): void => {
    hasHungUp = true;
  };
  child.stdin.on('error', hungUp);
  child.stdout.on('end', hungUp);
  child.on('exit', hungUp);
  const ended = new Promise<DrvsError | null>((resolve) => {
    child.on('error', ({ message }) => {
      hungUp();
      resolve(
        new DrvsError('BackupFailed', msg`${command} cannot be run: ${message}`, { hint: installHint }),
      );
    });
    child.on('close', (code, by) =>
      resolve(code === 0 ? null : errorOf(stderr.trim() || `ended with ${code ?? by}`)),
    );
  });
  const interrupt = (): void => {
    child.kill('SIGINT');
    setTimeout(() => child.kill('SIGKILL'), KILL_AFTER_MS).unref();
  };
  signal.addEventListener('abort', interrupt);
  const [used] = await Promise.allSettled([use(child.stdout, child.stdin)]);
  const isInterrupted = used.status === 'rejected' && !hasHungUp;
  if (isInterrupted) interrupt();
  child.stdout.unpipe().resume();
  const failure = await ended;
  signal.removeEventListener('abort', interrupt);
  signal.throwIfAborted();
  if (failure !== null && !isInterrupted) throw failure;
  if (used.status === 'rejected') throw used.reason;
  if (stderr !== '') onWarning?.();
  return used.value;
}
