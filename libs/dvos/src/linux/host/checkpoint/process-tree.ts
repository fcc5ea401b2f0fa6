/**
 * Repairs of CRIU's process tree. Field numbers are from its pstree.proto, core.proto and timer.proto.
 *
 * A process can enter a session only by being forked in it. CRIU arranges that for the orphans of the init, but not for those of a
 * subreaper, such as the `nohup` jobs of a login. So each such orphan gets a stand-in for its lost parent: a zombie in that session,
 * which CRIU forks and lets die. The kernel then hands the orphan to the subreaper, and the plugin reaps the stand-in.
 */
import { constants } from 'node:os';
import type { CheckpointImages } from './checkpoint-images.js';
import {
  entriesOf,
  integerIn,
  type Message,
  messageOf,
  messagesIn,
  tableOfEntries,
  withValues,
} from './criu-tables.js';

const INIT = 1;
const TREE = { pid: 1, parent: 2, group: 3, session: 4, thread: 5 };
const CORE = { architecture: 1, task: 3 };
const TASK = {
  state: 1,
  exitStatus: 2,
  personality: 3,
  flags: 4,
  blocked: 5,
  name: 6,
  timers: 7,
  isSubreaper: 18,
};
const TIMERS = { real: 1, posix: 4, signal: 3, realTimes: [1, 2, 3, 4], posixTimes: [7, 8, 9, 10] };
const DEAD = 2;
const HIGH_EXIT_CODE = 0x8000;
/** The fields of ids-PID.img that say which processes share memory, descriptors, a directory and signal handlers. */
const SHARING_IDS = [1, 2, 3, 4];
/** Above the ids that CRIU gives out. */
const FIRST_FREE_ID = 2 ** 30;

export interface TreeProcess {
  readonly pid: number;
  parent: number;
  readonly group: number;
  readonly session: number;
  readonly threads: readonly number[];
  readonly isSubreaper?: boolean;
  readonly isZombie?: boolean;
  readonly hasHighExitCode?: boolean;
  readonly isStandIn?: boolean;
}

type Images = Pick<CheckpointImages, 'read' | 'write' | 'override'>;

const taskCoreOf = (images: Images, pid: number): Message =>
  messagesIn(entriesOf(images.read(`core-${pid}.img`))[0] ?? [], CORE.task)[0] ?? [];

export const savedProcesses = (images: Images): TreeProcess[] =>
  entriesOf(images.read('pstree.img')).map((entry) => {
    const pid = integerIn(entry, TREE.pid);
    const core = taskCoreOf(images, pid);
    const isZombie = integerIn(core, TASK.state) === DEAD;
    return {
      pid,
      parent: integerIn(entry, TREE.parent),
      group: integerIn(entry, TREE.group),
      session: integerIn(entry, TREE.session),
      threads: entry.filter(({ number }) => number === TREE.thread).map(({ integer }) => integer),
      isSubreaper: pid === INIT || integerIn(core, TASK.isSubreaper) !== 0,
      isZombie,
      hasHighExitCode: isZombie && (integerIn(core, TASK.exitStatus) & HIGH_EXIT_CODE) !== 0,
    };
  });

/** @returns the tree with stand-ins, parents first; or the tree as it is, if no order of forks could produce it */
export function withStandIns(saved: readonly TreeProcess[]): readonly TreeProcess[] {
  const tree = new Map(saved.map((each) => [each.pid, { ...each }]));
  const children = Map.groupBy(saved, ({ parent }) => parent);
  const used = new Set(
    saved.flatMap(({ pid, group, session, threads }) => [pid, group, session, ...threads]),
  );
  const parents = new Map(saved.map(({ pid, parent }) => [pid, parent]));
  const isBelow = (pid: number, ancestor: number): boolean =>
    pid === ancestor || (pid > INIT && isBelow(parents.get(pid) ?? 0, ancestor));
  /** A session leader may have forked children before it left its first session. */
  const sessionAtBirth = ({ pid, session, isSubreaper }: TreeProcess): number | undefined => {
    if (session !== pid) return session;
    const inherited = isSubreaper ? [] : (children.get(pid) ?? []).map(sessionAtBirth);
    return inherited.find((each) => each !== undefined && each !== pid);
  };
  let unusedPid = INIT;
  for (const orphan of saved) {
    const [reaper, session] = [tree.get(orphan.parent), sessionAtBirth(orphan)];
    if (!reaper?.isSubreaper || !session || session === reaper.session || isBelow(reaper.pid, session))
      continue;
    if (reaper.pid === INIT && session === orphan.session) continue;
    const leader = tree.get(session);
    while (used.has(unusedPid)) unusedPid++;
    const pid = leader && !leader.isZombie ? unusedPid++ : session;
    const standIn = { pid, group: session, session, threads: [pid], isZombie: true, isStandIn: true };
    if (!tree.has(pid)) tree.set(pid, { ...standIn, parent: (leader ?? reaper).pid });
    tree.get(orphan.pid)!.parent = pid;
  }
  const byParent = Map.groupBy(tree.values(), ({ parent }) => parent);
  const below = (pid: number): TreeProcess[] =>
    (byParent.get(pid) ?? []).flatMap((child) => [child, ...below(child.pid)]);
  const ordered = below(0);
  return ordered.length === tree.size ? ordered : saved;
}

/** Writes the result of `withStandIns`. */
export function writeProcesses(images: Images, processes: readonly TreeProcess[]): void {
  const parents = new Set(processes.map(({ parent }) => parent));
  const forkingZombies = processes.filter(({ pid, isZombie }) => isZombie && parents.has(pid));
  if (forkingZombies.length === 0) return;
  const [core, ids] = [images.read(`core-${INIT}.img`), images.read(`ids-${INIT}.img`)];
  const zombie = messageOf({
    [CORE.architecture]: integerIn(entriesOf(core)[0]!, CORE.architecture),
    [CORE.task]: messageOf({
      [TASK.state]: DEAD,
      [TASK.exitStatus]: 0,
      [TASK.personality]: 0,
      [TASK.flags]: 0,
      [TASK.blocked]: 0,
      [TASK.name]: 'stand-in',
    }),
  });
  for (const { pid, isStandIn } of forkingZombies) {
    const unshared = Object.fromEntries(SHARING_IDS.map((field) => [field, FIRST_FREE_ID + pid]));
    images.write(`ids-${pid}.img`, tableOfEntries(ids, [withValues(entriesOf(ids)[0]!, unshared)]));
    if (isStandIn) images.write(`core-${pid}.img`, tableOfEntries(core, [zombie]));
  }
  const entries = processes.map(({ pid, parent, group, session, threads }) => [
    ...messageOf({ [TREE.pid]: pid, [TREE.parent]: parent, [TREE.group]: group, [TREE.session]: session }),
    ...threads.flatMap((thread) => messageOf({ [TREE.thread]: thread })),
  ]);
  images.override('pstree.img', tableOfEntries(images.read('pstree.img'), entries));
}

/** The signals that the saved timers of a process will raise. */
export function timerSignalsOf(images: Images, pid: number): number[] {
  const timers = messagesIn(taskCoreOf(images, pid), TASK.timers)[0] ?? [];
  const armed = (kind: number, times: number[]): Message[] =>
    messagesIn(timers, kind).filter((timer) => times.some((field) => integerIn(timer, field) > 0));
  return [
    ...armed(TIMERS.real, TIMERS.realTimes).map(() => constants.signals.SIGALRM),
    ...armed(TIMERS.posix, TIMERS.posixTimes).map((timer) => integerIn(timer, TIMERS.signal)),
  ];
}
