/** Stops and continues tasks without their noticing. The state is the kernel's, so it outlives the agent. */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { execute } from '../../host/programs.js';
import { hostProgramFolder } from '../../supervisor/host/init-program.js';

/** A process that takes longer is blocked in the kernel. */
const FREEZE_TIMEOUT_MS = 20_000;
const POLL_MS = 2;

/** Version 2 comes first: a host with both has the task in both. */
const FREEZERS = [
  {
    control: 'cgroup.freeze',
    on: '1',
    off: '0',
    threads: 'cgroup.threads',
    state: 'cgroup.events',
    frozen: /^frozen 1/m,
  },
  {
    control: 'freezer.state',
    on: 'FROZEN',
    off: 'THAWED',
    threads: 'tasks',
    state: 'freezer.state',
    frozen: /^FROZEN/,
  },
];
type Freezer = (typeof FREEZERS)[number];

/** Empty if the group has gone with its task. */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch (error) {
    if (['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '')) return '';
    throw error;
  }
}

function freezerOf(folders: readonly string[]): (Freezer & { folder: string }) | undefined {
  return FREEZERS.flatMap((freezer) => folders.map((folder) => ({ ...freezer, folder }))).find(
    ({ folder, control, threads }) => existsSync(join(folder, control)) && read(join(folder, threads)) !== '',
  );
}

/**
 * Resolves when no process of the task runs or waits for a lock.
 * @param folders its control group in each hierarchy
 */
export async function freeze(pid: number, folders: readonly string[]): Promise<void> {
  // Fetched first, as nothing could thaw the task without it.
  await hostProgramFolder();
  const freezer = freezerOf(folders);
  if (freezer === undefined) {
    if (folders.every((folder) => read(join(folder, 'cgroup.procs')) === '')) return;
    throw new DrvsError('StateConflict', msg`task ${pid} cannot be frozen: its host has no cgroup freezer`, {
      hint: 'Mount the freezer hierarchy on that host, or use cgroup v2.',
    });
  }
  const { folder, control, on, state, frozen } = freezer;
  writeFileSync(join(folder, control), on);
  const isFrozen = (): boolean => !existsSync(folder) || frozen.test(read(join(folder, state)));
  if (await poll(isFrozen, { timeoutMs: FREEZE_TIMEOUT_MS, intervalMs: POLL_MS })) return;
  throw new DrvsError('Timeout', msg`task ${pid} cannot be frozen: it is blocked in its host's kernel`, {
    hint: 'Check the storage pool, then try again.',
  });
}

/** Does nothing unless the task is frozen, or freezing. */
export async function thaw(folders: readonly string[]): Promise<void> {
  const freezer = freezerOf(folders);
  if (freezer === undefined) return;
  const { folder, control, off, threads } = freezer;
  const isThawed = (): boolean => [off, ''].includes(read(join(folder, control)));
  if (isThawed()) return;
  const program = join(await hostProgramFolder(), 'drvs-thaw');
  // An interrupted wait is better than a task that stays frozen.
  await execute(program, [join(folder, threads), join(folder, control), off]).catch(() => {
    if (!isThawed()) writeFileSync(join(folder, control), off);
  });
}
