import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { type CgroupTree, removeGroupFolder } from './cgroup-tree.js';
import { parseCgroupMounts } from './detect.js';

/** Processes with a small CPU quota take long to exit. */
const EMPTY_WITHIN_MS = 60_000;
const MAX_PAUSE_MS = 100;

/** runc puts a container into every hierarchy of the host, also those that the agent does not use. */
export class Hierarchies {
  readonly #mounts: string[];
  /** The agent's scope, as a path from the root of a hierarchy; null unless it is the same in all. */
  readonly scope: string | null;

  constructor(readonly tree: CgroupTree) {
    const mounts = tree.isEmpty ? [] : parseCgroupMounts(readFileSync('/proc/self/mounts', 'utf8'));
    this.#mounts = mounts.map(({ path }) => path).sort((a, b) => b.length - a.length);
    const scopes = new Set(
      tree.places.map(({ base }) => {
        const mount = this.#mounts.find((path) => base.startsWith(`${path}/`));
        return `/${relative(mount ?? '/', base)}`;
      }),
    );
    this.scope = scopes.size === 1 ? [...scopes][0]! : null;
  }

  /** As `cgroupsPath` of an OCI spec. */
  pathOf(...path: string[]): string {
    return join(this.scope as string, ...path);
  }

  /** Kills all processes in a group and below it, and removes those groups. */
  async remove(...path: string[]): Promise<void> {
    const deadline = new Deadline(EMPTY_WITHIN_MS);
    for (let pauseMs = 1; ; pauseMs = Math.min(MAX_PAUSE_MS, pauseMs * 2)) {
      const busy = this.foldersOf(path)
        .flatMap(descendantsFirst)
        .filter((folder) => !tryRemove(folder));
      if (busy.length === 0) return;
      if (deadline.hasPassed) {
        throw new DrvsError('Timeout', msg`the processes in ${busy[0]} cannot be killed`, {
          hint: "They are blocked in the host's kernel, perhaps on an unresponsive storage pool. Check the host.",
        });
      }
      for (const folder of busy) killMembers(folder);
      for (const folder of busy) thaw(folder);
      await sleep(pauseMs);
    }
  }

  /** The processes in a group and below it. */
  pidsBelow(...path: string[]): number[] {
    const { folders } = this.tree.group(...path);
    return [...new Set(folders.flatMap(descendantsFirst).flatMap(membersOf))];
  }

  /** Removes a group and those below it, except those that have processes. */
  removeIfEmpty(...path: string[]): void {
    for (const folder of this.foldersOf(path).flatMap(descendantsFirst)) tryRemove(folder);
  }

  /** Removes what runc has created above the slices, where it is empty. */
  prune(): void {
    const own = new Set(this.tree.places.map(({ base }) => base));
    for (const scope of this.foldersOf([]).filter((folder) => !own.has(folder))) {
      for (const folder of [join(scope, 'drvms'), scope]) tryRemove(folder);
    }
  }

  /** A group's folder in each hierarchy of the host. */
  foldersOf(path: readonly string[]): string[] {
    const own = this.tree.group(...path).folders;
    if (this.scope === null) return own;
    return [...new Set([...own, ...this.#mounts.map((mount) => join(mount, this.pathOf(...path)))])];
  }
}

/** A group can vanish at any time: runc removes it after a checkpoint. */
function unlessGone<T>(work: () => T, otherwise: T): T {
  try {
    return work();
  } catch (error) {
    if (['ENOENT', 'ENODEV', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return otherwise;
    throw error;
  }
}

function descendantsFirst(folder: string): string[] {
  return unlessGone(() => {
    const children = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isDirectory());
    return [...children.flatMap(({ name }) => descendantsFirst(join(folder, name))), folder];
  }, []);
}

function tryRemove(folder: string): boolean {
  try {
    unlessGone(() => removeGroupFolder(folder), undefined);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false;
    throw error;
  }
}

function membersOf(folder: string): number[] {
  const lines = unlessGone(() => readFileSync(join(folder, 'cgroup.procs'), 'utf8'), '').split('\n');
  return lines.map(Number).filter((pid) => pid > 0);
}

function killMembers(folder: string): void {
  for (const pid of membersOf(folder)) unlessGone(() => process.kill(pid, 'SIGKILL'), true);
}

/** An interrupted checkpoint leaves a task frozen, and in version 1 a frozen process does not die. */
function thaw(folder: string): void {
  const state = join(folder, 'freezer.state');
  if (existsSync(state)) unlessGone(() => writeFileSync(state, 'THAWED'), undefined);
}
