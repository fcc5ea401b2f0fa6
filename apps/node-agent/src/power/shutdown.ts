import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import type { Log } from '../log.js';

/** The command gets so long to be refused; one that is still running then, or ended well, is believed. */
const REFUSED_WITHIN_MS = 2_000;

/**
 * Switches this host off by the command that its owner has set (DRVS_SHUTDOWN, for instance `systemctl poweroff`).
 *
 * @throws DrvsError StateConflict when there is none; PowerFailed when it fails at once
 */
export async function shutDownHost(
  command: readonly string[] | undefined,
  log: Log,
  refusedWithinMs = REFUSED_WITHIN_MS,
): Promise<void> {
  requireCommand(command);
  const [program = '', ...words] = command;
  log.warn({ command }, 'shutting down the host');
  const child = spawn(program, words, { stdio: 'ignore', detached: true });
  const ended = once(child, 'exit').then(
    ([code]) => (code === 0 ? undefined : `it exited with code ${code}`),
    (error: Error) => error.message,
  );
  const failure = await within(refusedWithinMs, ended);
  child.unref();
  if (failure === undefined) return;
  throw new DrvsError('PowerFailed', msg`${program} did not shut the host down: ${failure}`, {
    hint: "Run it by hand as the agent's user; it needs permission to power off the host.",
  });
}

export function requireCommand(command: readonly string[] | undefined): asserts command is readonly string[] {
  if (command !== undefined) return;
  throw new DrvsError('StateConflict', 'this agent is not allowed to power off its host', {
    hint: 'Start it with DRVS_SHUTDOWN set to the command, for instance "systemctl poweroff".',
  });
}
