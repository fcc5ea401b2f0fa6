import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError } from '@drvs/contracts';
import { execute, hostEnvironment, program } from '../../host/programs.js';
import { unmountAll } from './mounts.js';

const DEFAULT_TIMEOUT_MS = 120_000;

export interface RuncOptions {
  timeoutMs?: number;
  signal?: AbortSignal;
}

/**
 * Runs runc with /dev/null as its standard streams, which a detached container inherits. It dies with the agent, so that
 * it never works behind the back of the next one.
 *
 * @param files its state folder, and a file for its log
 * @throws DrvsError with runc's own message
 */
export async function runc(
  files: { root: string; log: string },
  args: readonly string[],
  { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: RuncOptions = {},
): Promise<void> {
  const command = [await program('runc'), '--root', files.root, '--log', files.log, '--log-format', 'json'];
  signal?.throwIfAborted();
  rmSync(files.log, { force: true });
  const env = hostEnvironment();
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', '--', ...command, ...args], {
    cwd: '/',
    env,
    stdio: 'ignore',
    detached: true,
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
    signal,
  });
  const [code, signalName] = await once(child, 'exit');
  if (code === 0) return;
  const reason = child.killed
    ? `it did not finish in ${timeoutMs / 1_000} s`
    : (lastError(files.log) ?? signalName ?? `exit ${code}`);
  throw new DrvsError('Internal', `runc ${args[0]} failed: ${reason}`, {
    hint: "Check the node's storage pool and its agent's log.",
  });
}

let dumpOptions: string[] | undefined;

/** Named semaphores, and other open files whose name was removed, need `--link-remap`, which came with runc 1.3. */
export async function runcDumpOptions(): Promise<string[]> {
  if (dumpOptions === undefined) {
    const help = await execute(await program('runc'), ['checkpoint', '--help']);
    dumpOptions = help.includes('--link-remap') ? ['--link-remap'] : [];
  }
  return dumpOptions;
}

/** Removes runc's state of a container whose processes are gone. A restore that was killed leaves the container's root mounted there. */
export async function removeRuncState(root: string, container: string): Promise<void> {
  const mountPoint = join(root, container, 'criu-root');
  if (existsSync(mountPoint)) {
    await unmountAll(mountPoint);
    rmdirSync(mountPoint);
  }
  rmSync(join(root, container), { recursive: true, force: true });
}

function lastError(log: string): string | undefined {
  try {
    const entries = readFileSync(log, 'utf8').trim().split('\n');
    return entries.map((line) => JSON.parse(line)).findLast(({ level }) => level === 'error')?.msg;
  } catch {
    // It ended before or while it wrote the log.
    return undefined;
  }
}
