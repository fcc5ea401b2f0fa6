import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';

const MAX_ERROR_CHARACTERS = 2_000;
export const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export interface Child {
  process: ChildProcess;
  /** Rejects with the end of its standard error, or with the signal's reason. It need not be awaited. */
  done: Promise<void>;
}

/** Starts a program whose streams the caller connects. */
export function startChild(file: string, args: readonly string[], options: SpawnOptions = {}): Child {
  const env = { PATH: SYSTEM_PATH, LC_ALL: 'C', ...options.env };
  const child = spawn(file, args, { cwd: '/', killSignal: 'SIGKILL', ...options, env });
  let errors = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    errors = (errors + text).slice(-MAX_ERROR_CHARACTERS);
  });
  // A program that stops reading reports why by its exit code.
  child.stdin?.on('error', () => {});
  const done = new Promise<void>((resolve, reject) => {
    child.on('error', (error) => reject(options.signal?.aborted ? options.signal.reason : error));
    child.on('close', (code, signal) => {
      if (code === 0) resolve();
      else reject(new Error(errors.trim() || `${file} ended with ${signal ?? `exit code ${code}`}`));
    });
  });
  done.catch(() => {});
  return { process: child, done };
}

/** A tar archive of a folder that nothing writes to. Links are not followed. */
export const packFolder = (folder: string, signal: AbortSignal): Child =>
  startChild('tar', ['-c', '--format=gnu', '--numeric-owner', '--one-file-system', '-C', folder, '.'], {
    signal,
  });

/** Unlike `fs.rm`, it copes with any depth. */
export const removeFolder = (folder: string): Promise<void> =>
  startChild('rm', ['-rf', '--one-file-system', folder]).done;
