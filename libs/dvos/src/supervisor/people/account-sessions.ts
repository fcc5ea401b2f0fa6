/** Ends the login tasks, consoles and applications of an account that its person no longer has. Jobs and runs go on. */
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../primary/parts.js';
import type { Task } from '../primary/task.js';

/** Time for an editor or a notebook to save its state. */
const GRACE_MS = 3_000;
const CHECK_EVERY_MS = 1_000;
/** A task can start on another node before the spec with its new mapping has reached the primary. */
const SPEC_DELAY_MS = 30_000;

export const isSession = ({ record }: Task): boolean =>
  record.job === undefined && (record.loginKey ?? record.console ?? record.application) !== undefined;

export async function endSessions(
  { tasks, signal }: Parts<'tasks' | 'signal'>,
  sessions: readonly Task[],
  reason: string,
): Promise<void> {
  for (const task of sessions) tasks.terminate(task, reason);
  await within(GRACE_MS, Promise.allSettled(sessions.map(({ pid }) => tasks.wait(pid, signal))));
  for (const task of sessions) tasks.abort(task, reason);
  await within(GRACE_MS, Promise.allSettled(sessions.map(({ removed }) => removed)));
}

/** Polls until the term ends, so it also finds the sessions that were suspended when their mapping was removed. */
export function watchSiteAccounts(deps: Parts<'tasks' | 'signal' | 'table' | 'spec' | 'acceptsWork'>): void {
  const { table, signal, spec } = deps;
  if (spec().linux?.accounts !== 'site' || signal.aborted) return;
  let granted = new Set(spec().linux!.siteAccounts);
  const timer = setInterval(() => {
    const { siteAccounts } = spec().linux!;
    if (siteAccounts === undefined || !deps.acceptsWork()) return;
    const before = granted;
    granted = new Set(siteAccounts);
    const isUnmapped = ({ record: { account, startedAt } }: Task): boolean =>
      account !== undefined &&
      !granted.has(account.name) &&
      (before.has(account.name) || Date.now() - startedAt > SPEC_DELAY_MS);
    const sessions = table.alive().filter((task) => isSession(task) && isUnmapped(task));
    if (sessions.length > 0)
      endSessions(deps, sessions, 'no user has its site account any more').catch(
        logFailure('ending sessions'),
      );
  }, CHECK_EVERY_MS).unref();
  signal.addEventListener('abort', () => clearInterval(timer));
}
