/**
 * Records the saved task's processes, plans the repairs of their restore, and compares the result. A checkpoint of release 0.3.0 or
 * earlier has no snapshot: it is repaired as far as CRIU's own tables allow, and is not compared.
 */

import { msg } from '@drvs/contracts';
import { clockVariables, saveClocks } from './boot-clock.js';
import type { CheckpointFolder, RestorePlan } from './checkpoint-folder.js';
import { CheckpointImages } from './checkpoint-images.js';
import { type FileLock, savedLocks, withoutLocks } from './file-locks.js';
import { copiedHomePaths } from './home-programs.js';
import { HostFileCopies } from './host-files.js';
import { pinnedError } from './obstacles.js';
import {
  savedProcesses,
  type TreeProcess,
  timerSignalsOf,
  withStandIns,
  writeProcesses,
} from './process-tree.js';
import { isRepairing } from './repairs.js';
import type { Purpose } from './saved-files.js';
import { differencesOf, isOnlyDeleted, NEEDS_ENTRIES } from './snapshot-comparison.js';
import { describeProcesses, hasEntries } from './task-processes.js';
import { hostPidsOf, TaskSnapshot, takeSnapshot } from './task-snapshot.js';
import { controllingMasters, reopenings } from './terminals.js';
import { saveAffinity } from './thread-affinity.js';

const SNAPSHOT = 'snapshot.json';
/** Up to which number the files of a tmpfs keep theirs. Each number, used or not, takes a few microseconds of the pause. */
const MAX_KEPT_INODE = 4_000_000;
const MAX_VALUE_CHARACTERS = 160;

/** Whether a restore must lead the task into the library, to finish a transfer or to keep its CPU time (native/identity/entries.h). */
async function needsEntries(facts: Record<string, string>): Promise<boolean> {
  if ('#short transfer' in facts) return true;
  const unwrapped = (await describeProcesses(hostPidsOf(facts))).find(({ usesLibrary }) => !usesLibrary);
  return unwrapped !== undefined && hasEntries(unwrapped.pid);
}

export class SavedProcesses {
  readonly #images: CheckpointImages;
  #parsed: TaskSnapshot | undefined;

  constructor(private readonly folder: CheckpointFolder) {
    this.#images = new CheckpointImages(folder.images);
  }

  /** While the saved task is held. @throws DrvsError with `details.pinned` */
  async record(purpose: Purpose): Promise<void> {
    const facts = this.folder.factsOf('dump');
    if (facts === undefined || this.#snapshot !== undefined) return;
    if (facts['#undo'] !== undefined) {
      throw pinnedError(
        msg`its process ${facts['#undo']} may have changed a System V semaphore with SEM_UNDO, which cannot be saved; it can move once that process or the semaphore is gone`,
      );
    }
    if (facts['#too many threads'] !== undefined)
      throw pinnedError(msg`it has more than ${facts['#too many threads']} processes and threads together`);
    saveClocks(this.#images, facts);
    saveAffinity(this.folder);
    const snapshot = await takeSnapshot(facts);
    // A periodic checkpoint is given up if its restores fail.
    if (purpose !== 'checkpoint' && (await needsEntries(facts))) snapshot.facts[NEEDS_ENTRIES] = '0.6.0';
    this.#images.write(SNAPSHOT, JSON.stringify(snapshot));
  }

  /** Edits CRIU's tables. @returns what is left to its plugin and its preloaded library */
  planRestore(): RestorePlan {
    const images = this.#images;
    const processes = isRepairing('orphans') ? withStandIns(savedProcesses(images)) : savedProcesses(images);
    writeProcesses(images, processes);
    const lockTable = images.read('filelocks.img');
    if (lockTable.length > 0) images.override('filelocks.img', withoutLocks(lockTable));
    const masters = controllingMasters(images.read('files.img'), images.read('tty-info.img'));
    const nextPid = this.#snapshot?.facts['next pid'];
    const pidsWith = (trait: keyof TreeProcess): string =>
      `,${processes.flatMap((each) => (each[trait] ? each.pid : []))},`;
    return {
      repairs: [
        ...processes.flatMap(({ pid, parent, isStandIn }) => (isStandIn ? `reap ${parent} ${pid}` : [])),
        ...(nextPid && isRepairing('next-pid') ? [`next-pid ${nextPid}`] : []),
        ...(images.readStart('terminals.img').length > 0 && isRepairing('terminals') ? ['terminals'] : []),
        ...reopenings(this.#snapshot?.facts ?? {}),
        ...this.#plannedLocks.map((lock) => `lock ${lock}`),
      ],
      variables: {
        DRVS_SUBREAPERS: pidsWith('isSubreaper'),
        DRVS_HIGH_EXIT_CODES: pidsWith('hasHighExitCode'),
        DRVS_TERMINALS: masters.map(({ session, index }) => `,${session}:${index}`).join(''),
        DRVS_MAX_INODE: isRepairing('inodes') ? String(MAX_KEPT_INODE) : '',
        DRVS_USED_INODE: String(this.#snapshot?.maxDeletedInode ?? 0),
        DRVS_ZOMBIES: isRepairing('zombies') ? pidsWith('isZombie') : '',
        ...clockVariables(images),
      },
    };
  }

  /**
   * While the restored task is held. Until it has taken its locks, those that it will take stand for them.
   * @throws DrvsError with `details.pinned`
   */
  async compare(): Promise<void> {
    const [saved, facts] = [this.#snapshot, this.folder.factsOf('restore')];
    if (saved === undefined || facts === undefined) return;
    const restored = await takeSnapshot(facts);
    if (this.folder.awaitsLocks) restored.locks = this.#plannedLocks;
    const differences = [...differencesOf(saved, restored, (pid) => timerSignalsOf(this.#images, pid))];
    if (differences.length === 0) return;
    const copied = [...new HostFileCopies(this.folder).paths, ...copiedHomePaths(this.#images)];
    const difference = differences.find((each) => !isOnlyDeleted(each, copied));
    if (difference === undefined) return;
    const [before, after] = [difference.saved, difference.restored].map((value) =>
      value.slice(0, MAX_VALUE_CHARACTERS),
    );
    throw pinnedError(
      msg`a restore would change it: ${difference.what} was "${before}", and would be "${after}"`,
      { stage: 'comparison' },
    );
  }

  /** CRIU's own table lacks the POSIX locks that a child holds through an inherited descriptor. */
  get #plannedLocks(): FileLock[] {
    if (!isRepairing('locks')) return [];
    return this.#snapshot?.locks ?? savedLocks(this.#images.read('filelocks.img'));
  }

  get #snapshot(): TaskSnapshot | undefined {
    this.#parsed ??= TaskSnapshot.safeParse(this.#images.readJson(SNAPSHOT)).data;
    return this.#parsed;
  }
}
