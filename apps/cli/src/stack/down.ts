import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type SuspendRequest, valueOr } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Failure } from '../failure.js';
import { type DataFolder, readStack, type StackFile } from './data-folder.js';
import { longestGuestStopMs } from './node-containers.js';
import { partsOf, STACK_MARK } from './parts.js';
import {
  endProcess,
  identify,
  isAlive,
  type ProcessIdentity,
  signalProcess,
  waitUntilGone,
} from './process-identity.js';
import { isSupervised, liveProcessOf, type RunFile, readRunFile, removeRunFile } from './run-file.js';
import { stopOrder, stopPart } from './supervisor.js';
import { requestSuspension } from './suspension.js';

/** All parts one after another take less; then the supervisor itself is stuck. */
const SUPERVISOR_STOP_MS = 180_000;
const LEFTOVER_GRACE_MS = 5_000;
/** A backup repository inside the data folder is searched for this many levels down. */
const REPOSITORY_DEPTH = 4;

export interface StackStop {
  /** Whether anything ran. */
  ran: boolean;
  /** The DRVMs that could not be saved and keep running, each with the cause. The next `up` takes them over. */
  running: ReadonlyMap<string, string>;
}

/** Stops the stack. With `suspend`, programs continue at the next start. */
export async function stopStack(
  root: string,
  folder: DataFolder,
  report: (text: string) => void,
  { suspend = true, unsaved = 'keep', saved = [] }: { suspend?: boolean } & Partial<SuspendRequest> = {},
): Promise<StackStop> {
  // Read leniently: what runs must be stoppable also when the folder is damaged.
  const stack = await readStack(folder).catch(() => null);
  const agentFolders = suspend ? (stack?.nodes ?? []).map(({ name }) => folder.node(name)) : [];
  const reportSuspensions = requestSuspension(agentFolders, { unsaved, saved }, report);
  const before = readRunFile(folder);
  let ran = false;
  if (isSupervised(before)) {
    ran = true;
    const guestsMs = longestGuestStopMs(...(stack?.nodes ?? []).map(({ name }) => folder.node(name)));
    await stopBySupervisor(folder, before, SUPERVISOR_STOP_MS + guestsMs, report);
  }
  const left = readRunFile(folder);
  if (stack !== null) ran = (await stopWithoutSupervisor(root, folder, stack, left, report)) || ran;
  else
    for (const part of left?.parts ?? []) {
      if (part.process && (await endProcess(part.process, 'SIGTERM', LEFTOVER_GRACE_MS)) !== 'gone')
        ran = true;
    }
  const { running, saved: savedNow } = reportSuspensions();
  if (savedNow.length > 0)
    return { ...(await stopStack(root, folder, report, { unsaved, saved: [...saved, ...savedNow] })), ran };
  for (const process of running.size > 0 ? [] : markedProcesses(folder.root)) {
    ran = true;
    report(`process ${process.pid} was left over and has been terminated`);
    await endProcess(process, 'SIGTERM', LEFTOVER_GRACE_MS);
  }
  await removeRunFile(folder);
  return { ran, running };
}

/** The error of a stop that has left these DRVMs running. */
export function keptRunning(running: StackStop['running']): Failure {
  const causes = [...running].map(([drvm, cause]) => `${drvm} cannot be saved, and keeps running: ${cause}`);
  return new Failure('ProgramsNotSaved', causes.join('\n'), {
    hint: 'The rest is stopped. `drvs up` starts it again. `drvs down --yes` ends the programs that cannot be saved.',
  });
}

async function stopBySupervisor(
  folder: DataFolder,
  run: RunFile,
  withinMs: number,
  report: (text: string) => void,
): Promise<void> {
  signalProcess(run.supervisor, 'SIGTERM');
  const reported = new Set<string>();
  const deadline = new Deadline(withinMs);
  while (isAlive(run.supervisor)) {
    for (const { name, state } of readRunFile(folder)?.parts ?? []) {
      if (state === 'stopped' && !reported.has(name)) {
        reported.add(name);
        report(`${name} stopped`);
      }
    }
    if (deadline.hasPassed) {
      report(`the supervisor (pid ${run.supervisor.pid}) did not stop and was killed`);
      signalProcess(run.supervisor, 'SIGKILL');
      await waitUntilGone(run.supervisor, LEFTOVER_GRACE_MS);
      return;
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  // Its last word goes with run.json, which it removes at the end.
  for (const { name } of run.parts) if (!reported.has(name)) report(`${name} stopped`);
}

/** The supervisor was killed, or never lived: the parts are ended from here in the same order. */
async function stopWithoutSupervisor(
  root: string,
  folder: DataFolder,
  stack: StackFile,
  run: RunFile | null,
  report: (text: string) => void,
): Promise<boolean> {
  const parts = partsOf({
    root,
    folder,
    stack,
    // Nothing is started.
    postgres: null,
    hasPortal: true,
    env: process.env,
  });
  const isRunning = (name: string, find?: () => ProcessIdentity | null): boolean =>
    (liveProcessOf(run, name) ?? find?.() ?? null) !== null;
  const running = parts.filter(
    ({ name, find, afterStop }) => isRunning(name, find) || (afterStop?.() ?? null) !== null,
  );
  const ran = running.some(({ name, find }) => isRunning(name, find));
  for (const group of stopOrder(running)) {
    await Promise.all(group.map((part) => stopPart(part, liveProcessOf(run, part.name), folder, report)));
  }
  return ran;
}

/** Processes that were started for this stack, known by a variable in their environment, recorded or not. */
function markedProcesses(root: string): ProcessIdentity[] {
  const mark = `${STACK_MARK}=${root}\0`;
  const found: ProcessIdentity[] = [];
  // Without /proc, only what is recorded is known.
  for (const entry of valueOr(() => readdirSync('/proc'), [])) {
    if (!/^\d+$/.test(entry) || Number(entry) === process.pid) continue;
    // The read fails for another user's process, and for one that is gone.
    const environment = valueOr(() => readFileSync(`/proc/${entry}/environ`, 'utf8'), '');
    if (!`${environment}\0`.includes(mark)) continue;
    const identity = identify(Number(entry));
    if (identity) found.push(identity);
  }
  return found;
}

/** What `down --purge` may remove. @throws Failure when the folder is not a stack's */
export async function assertPurgeable(folder: DataFolder): Promise<void> {
  if (!existsSync(folder.root)) return;
  const repository = repositoryBelow(folder.root, REPOSITORY_DEPTH);
  if (repository !== undefined) {
    throw new Failure('StateConflict', `${repository} is a backup repository: nothing is removed`, {
      hint: 'Move it out of the data folder, or delete it yourself.',
    });
  }
  const entries = readdirSync(folder.root);
  if (entries.length === 0 || existsSync(folder.stackFile) || existsSync(folder.secrets)) return;
  throw new Failure('NotADataFolder', `${folder.root} is not a DRVS data folder: nothing is removed`, {
    hint: 'Name the folder that was given to `up`: --data DIR.',
  });
}

function repositoryBelow(path: string, depth: number): string | undefined {
  if (['config', 'keys', 'snapshots'].every((name) => existsSync(join(path, name)))) return path;
  if (depth === 0 || !existsSync(path)) return undefined;
  return readdirSync(path, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => repositoryBelow(join(path, name), depth - 1))
    .find(Boolean);
}

export async function purge(folder: DataFolder): Promise<void> {
  const stack = await readStack(folder).catch(() => null);
  if (stack?.database.kind === 'embedded' && dirname(stack.database.folder) !== folder.root) {
    await rm(stack.database.folder, { recursive: true, force: true });
  }
  await rm(folder.root, { recursive: true, force: true });
}
