/** Ends the sessions of people who have lost their account or their access to the DRVM, and stops their other tasks. */
import type { LinuxSpec } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { SIGCONT, SIGSTOP } from '../../processes/signals.js';
import type { Parts } from '../primary/parts.js';
import type { Task } from '../primary/task.js';
import { isOfFormerUser } from './former-users.js';

/** Time for an editor or a notebook to save its state. */
const GRACE_MS = 3_000;
const CHECK_EVERY_MS = 1_000;
/** A task can start on another node before the spec with its person's new mapping or access has reached the primary. */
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

type WatchDeps = Parts<'tasks' | 'signal' | 'table' | 'spec' | 'acceptsWork' | 'cancelJobOf'>;

const ACCESS_LOST = 'its user no longer has access to the DRVM';

const isRecent = ({ record }: Task): boolean => Date.now() - record.startedAt <= SPEC_DELAY_MS;

/** Polls until the term ends, so it also finds the sessions that were suspended when their person left. */
export function watchSessions(deps: WatchDeps): void {
  const { table, tasks, signal, spec } = deps;
  if (signal.aborted) return;
  // Suspended and lost tasks must not run again, not even for a moment.
  for (const task of tasksOfFormerUsers(deps))
    if (task.state === 'lost' && !task.record.queued) tasks.abort(task, ACCESS_LOST);
  let checked: LinuxSpec = { ...spec().linux!, formerUsers: undefined };
  const end = (ending: readonly Task[], reason: string): void => {
    if (ending.length === 0) return;
    for (const task of ending) if (task.record.job !== undefined) deps.cancelJobOf?.(task, reason);
    endSessions(deps, ending, reason).catch(logFailure('ending sessions'));
  };
  const timer = setInterval(() => {
    if (!deps.acceptsWork()) return;
    haltWorkOfFormerUsers(deps);
    const before = checked;
    checked = { ...spec().linux! };
    const mayHaveReturned = (task: Task): boolean => isOfFormerUser(before, task.record) && isRecent(task);
    end(
      tasksOfFormerUsers(deps).filter((task) => !mayHaveReturned(task)),
      ACCESS_LOST,
    );
    if (checked.siteAccounts === undefined) return;
    const granted = new Set(checked.siteAccounts);
    const isUnmapped = (task: Task): boolean => {
      const name = task.record.account?.name;
      return (
        name !== undefined && !granted.has(name) && (before.siteAccounts?.includes(name) || !isRecent(task))
      );
    };
    end(
      table.alive().filter((task) => isSession(task) && isUnmapped(task)),
      'no user has its site account any more',
    );
  }, CHECK_EVERY_MS).unref();
  signal.addEventListener('abort', () => clearInterval(timer));
}

/** The tasks that must end. Those that wait in the job queue are held there instead. */
function tasksOfFormerUsers({ table, spec }: WatchDeps): Task[] {
  const { linux } = spec();
  if (linux?.formerUsers === undefined) return [];
  return table.alive().filter((task) => isOfFormerUser(linux, task.record) && mustEnd(linux, task));
}

const mustEnd = (linux: LinuxSpec, task: Task): boolean =>
  isSession(task) ||
  (task.record.application ?? task.record.service) !== undefined ||
  (linux.endsWorkOfFormerUsers === true && !task.record.queued);

/** Stops the tasks that need not end, until their person has access again. */
function haltWorkOfFormerUsers({ table, spec }: WatchDeps): void {
  const { linux } = spec();
  for (const task of table.alive()) {
    const { record } = task;
    if (task.state !== 'running' || task.isTerminating) continue;
    const isHalted = (isOfFormerUser(linux, record) && !mustEnd(linux!, task)) || undefined;
    // It is repeated, because a colleague, the disk brake or a restart may have set the task going.
    if (isHalted) task.session.signal(SIGSTOP);
    else if (record.isHalted) task.session.signal(SIGCONT);
    if (isHalted === record.isHalted) continue;
    record.isHalted = isHalted;
    table.saveLater(task);
  }
}
