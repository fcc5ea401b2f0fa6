/**
 * Compares a restored task with its saved copy. Every difference counts, except these:
 *
 *     more mappings                    a different kernel's vDSO is mapped beside the former one
 *     the signals of armed timers      timers run while a copy is held, and fire in the restored one too
 *     NOTIFICATIONS                    the restore itself raises them, and they only ask a program to check again
 *     a foreground group               if it had no members, which a terminal cannot be given
 *     a controlling terminal           if the process had lost that of its session, as in a move by release 0.3.0
 *     a zombie's owner                 if release 0.4.0 has saved it without one, or has restored it as root before
 *     the names of open files in /usr  if the task has brought them along (host-files.ts)
 *     IN_EXCL_UNLINK of a watch        without it, a watch only reports more events (task-snapshot.ts leaves it out)
 *
 * docs/internals/linux-migration.md lists what a snapshot does not contain.
 */
import { constants } from 'node:os';
import { DELETED_FILE, type ProcessSnapshot, type TaskSnapshot } from './task-snapshot.js';

const { SIGCHLD, SIGIO, SIGURG, SIGWINCH, SIGCONT, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU, SIGPROF, SIGVTALRM } =
  constants.signals;
/** CRIU also stops a stopped process again by its signal, and its own work advances the timers of CPU time. */
const NOTIFICATIONS = [
  SIGCHLD,
  SIGIO,
  SIGURG,
  SIGWINCH,
  SIGCONT,
  SIGSTOP,
  SIGTSTP,
  SIGTTIN,
  SIGTTOU,
  SIGPROF,
  SIGVTALRM,
];
const MAY_APPEAR = ['foreground group', 'controlling terminal', 'owner'];
/** A fact that only the saved copy has. Release 0.5.0 takes that for a difference, and so leaves the task at its source. */
export const NEEDS_ENTRIES = 'the release of DRVS that it needs';
const ABSENT = 'none';
const ROOT_OWNER = '0,0,0,0 0,0,0,0';

export interface Difference {
  readonly what: string;
  readonly saved: string;
  readonly restored: string;
}

/** @param timerSignalsOf by pid, the signals that the checkpoint's timers will raise */
export function* differencesOf(
  saved: TaskSnapshot,
  restored: TaskSnapshot,
  timerSignalsOf: (pid: number) => readonly number[],
): Generator<Difference> {
  const namesOf = ({ processes }: TaskSnapshot): Record<string, string> =>
    Object.fromEntries(processes.map(({ pid, name }) => [`process ${pid}`, name]));
  yield* factDifferences(namesOf(saved), namesOf(restored));
  const byPid = new Map(restored.processes.map((each) => [each.pid, each]));
  for (const before of saved.processes) {
    for (const difference of processDifferences(before, byPid.get(before.pid) ?? before, timerSignalsOf))
      yield { ...difference, what: `${difference.what} of process ${before.pid} (${before.name})` };
  }
  yield* factDifferences(locksOf(saved), locksOf(restored));
  const { [NEEDS_ENTRIES]: _, ...facts } = saved.facts;
  yield* factDifferences(facts, restored.facts);
}

/** Whether a descriptor of one of these files differs in nothing but the file's name. */
export const isOnlyDeleted = ({ saved, restored }: Difference, paths: readonly string[]): boolean =>
  paths.some((path) => saved.startsWith(`${path},`) && restored === DELETED_FILE + saved.slice(path.length));

function* factDifferences(
  saved: Record<string, string>,
  restored: Record<string, string>,
): Generator<Difference> {
  for (const what of Object.keys({ ...saved, ...restored })) {
    if (saved[what] !== restored[what])
      yield { what, saved: saved[what] ?? ABSENT, restored: restored[what] ?? ABSENT };
  }
}

function* processDifferences(
  saved: ProcessSnapshot,
  restored: ProcessSnapshot,
  timerSignalsOf: (pid: number) => readonly number[],
): Generator<Difference> {
  for (const difference of factDifferences(saved.facts, restored.facts))
    if (!MAY_APPEAR.includes(difference.what) || ![ABSENT, ROOT_OWNER].includes(difference.saved))
      yield difference;
  for (const signal of [...saved.pending, ...restored.pending]) {
    if (saved.pending.includes(signal) === restored.pending.includes(signal)) continue;
    if (NOTIFICATIONS.includes(signal) || timerSignalsOf(saved.pid).includes(signal)) continue;
    const stateIn = ({ pending }: ProcessSnapshot): string => (pending.includes(signal) ? 'pending' : ABSENT);
    yield { what: `signal ${signal}`, saved: stateIn(saved), restored: stateIn(restored) };
  }
  let at = 0;
  for (const [start, end, contents] of saved.mappings) {
    while (at < restored.mappings.length && restored.mappings[at]![1] < end) at++;
    const covering = restored.mappings[at];
    const found = covering && covering[0] <= start ? covering[2] : ABSENT;
    if (found !== contents)
      yield { what: `memory at ${start.toString(16)}`, saved: contents, restored: found };
  }
}

function locksOf({ locks }: TaskSnapshot): Record<string, string> {
  return Object.fromEntries(
    locks.map((lock) => {
      const [pid, fd, kind, mode, start, length] = lock.split(' ');
      return [
        `${kind} lock at byte ${start} of descriptor ${fd} of process ${pid}`,
        `${mode}, length ${length}`,
      ];
    }),
  );
}
