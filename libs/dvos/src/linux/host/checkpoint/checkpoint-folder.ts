/**
 * One checkpoint on one node, and the runs of runc on it. All its state is in its folder, and runc is detached, so an agent
 * that restarts finds each step as it was.
 *
 *     images/                      CRIU's files; the supervisor reads or writes `state` and the pages
 *     work/                        the logs of runc and CRIU
 *     STEP.{lock,begun,status}     locked while the dump or restore runs; it has begun; its exit status
 *     STEP.{container,pid,killed}  whose step it is; the process group of runc and CRIU; they must die
 *     STEP.{held,wake}             CRIU waits at the end of the step, on this FIFO, with the task frozen
 *     dump.stopped                 CRIU's plugin creates it when all processes have stopped
 *     STEP.{hold,released}         the decision: `hold` is renamed to complete the step, or removed to undo it
 *     STEP.facts                   what the plugin has seen of the task
 *     restore.{plugin,error}       the plugin is loaded; why it has given up
 *     restore.repairs              the plugin's work after CRIU's (native/host/restore-hold.c)
 *     restore.{locking,locked}     the held task may take its file locks; it has them
 *     streamed                     the pages are freed once they are sent (native/host/criu-stream.c) or restored
 *     stored                       where in the pool a restore finds the pages (native/host/mount-pages.c)
 *     trial/                       a folder like this one, for a trial restore
 */

import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { SENT_FILE } from '@drvs/contracts';
import { poll, within } from '@drvs/drvmm-core/async';
import { execute } from '../../../host/programs.js';
import { criuReason, unreadPagesReason } from './criu-log.js';
import type { CriuEnvironment } from './criu-programs.js';
import { PAGES_FILE } from './state-archive.js';

export const STEPS = ['dump', 'restore'] as const;
export type Step = (typeof STEPS)[number];

export interface Runtime {
  /** runc and its global options. */
  readonly runc: readonly string[];
  /** Options of `runc checkpoint` that not every runc has. */
  readonly dumpOptions?: readonly string[];
  readonly environment: CriuEnvironment;
  /** The DRVM's, in which CRIU's preloaded library looks for deleted files. */
  readonly poolFolder?: string;
  /** Of the task's personal account, as which a restore opens its files. */
  readonly uid?: number;
  /** Of that account's projects. */
  readonly projectGids?: readonly number[];
  /** Of one of the site's accounts, inside the task: its gid, and then its groups. A dump opens the files as that account too. */
  readonly gids?: readonly number[];
  /** With `gids`: the DRVM's group on the host. */
  readonly hostGid?: number;
  /** For CRIU's scripts, its plugin and its preloaded library. */
  readonly variables?: Record<string, string>;
}

export interface RestorePlan extends Pick<Runtime, 'variables'> {
  /** The lines of `restore.repairs`. */
  readonly repairs: readonly string[];
}

export interface Bundle {
  readonly bundle: string;
  readonly pidFile: string;
}

/** A checkpoint's folder in the pool, and the supervisor that owns it. */
export interface StoredPages {
  readonly poolFolder: string;
  /** Relative to `poolFolder`. */
  readonly path: string;
  readonly uid: number;
}

const PRE_DUMP = '--pre-dump';
const POLL_MS = 3;
/** A dump is held while its files are sent, and a restore waits for any file lock that another task took meanwhile. */
const STEP_TIMEOUT_SECONDS = 3_600;
const MAX_REASON_CHARACTERS = 400;
/** An aborted step is killed once it has had `graceMs` to end, and has written nothing for `silenceMs`. */
const PATIENCE = { graceMs: 10_000, silenceMs: 60_000 };
/**
 * Runs step $1 once, however often it is asked. A step that began and left no status was killed.
 * Either `kill` finds the pid, or this script finds its mark.
 */
const ONCE = `step=$1; shift; umask 022
[ -e $step.status ] && exit
if [ -e $step.begun ] || [ -e $step.killed ]; then status=137; else
  : > $step.begun; timeout -s KILL ${STEP_TIMEOUT_SECONDS} "$@" &
  echo $! > $step.pid && [ ! -e $step.killed ] || kill -KILL $! -$!
  wait $!; status=$?
fi
echo $status > $step.part && mv $step.part $step.status`;

export class StepFailed extends Error {
  /** @param isRefusal CRIU gave the reason; otherwise runc failed or was killed */
  constructor(
    message: string,
    readonly isRefusal: boolean,
  ) {
    super(message.slice(0, MAX_REASON_CHARACTERS));
  }
}

export class CheckpointFolder {
  readonly images: string;

  constructor(readonly path: string) {
    this.images = join(path, 'images');
  }

  /** The folder above it decides who may enter. */
  create(): void {
    for (const folder of [this.path, this.images, join(this.path, 'work')]) {
      mkdirSync(folder, { recursive: true });
      chmodSync(folder, 0o755);
    }
  }

  /** Its pages are freed as soon as they have been sent, or restored. */
  get isStreamed(): boolean {
    return this.#has('streamed');
  }

  markStreamed(supervisorUid: number): void {
    writeFileSync(join(this.path, 'streamed'), '');
    writeFileSync(join(this.images, SENT_FILE), '', { flag: 'a' });
    chownSync(join(this.images, SENT_FILE), supervisorUid, 0);
  }

  get storedPages(): StoredPages | undefined {
    const text = this.#read('stored');
    return text === '' ? undefined : JSON.parse(text);
  }

  markStored(pages: StoredPages): void {
    writeFileSync(join(this.path, 'stored'), JSON.stringify(pages));
  }

  get trial(): CheckpointFolder {
    return new CheckpointFolder(join(this.path, 'trial'));
  }

  /** Differs between the source, the target and the trial of one checkpoint. */
  get token(): string {
    return hash('sha256', this.path).slice(0, 12);
  }

  get exists(): boolean {
    return existsSync(this.images);
  }

  get bytes(): number {
    const nested = [this.images];
    while (isFolder(join(nested.at(-1)!, 'parent'))) nested.push(join(nested.at(-1)!, 'parent'));
    return statsIn(this.path, ...nested).reduce(
      (sum, { size, blocks }) => sum + Math.min(size, 512 * blocks),
      0,
    );
  }

  /** When a file of the checkpoint or a log was last written, by the wall clock. */
  get writtenAtMs(): number {
    const files = statsIn(this.images, join(this.path, 'work'));
    return files.reduce((latest, { mtimeMs }) => Math.max(latest, mtimeMs), 0);
  }

  /** The container of a step that is running or held. */
  containerIn(step: Step): string | undefined {
    return (!this.#has(`${step}.status`) && this.#read(`${step}.container`)) || undefined;
  }

  isHeld(step: Step): boolean {
    return this.#has(`${step}.held`) && this.#has(`${step}.hold`);
  }

  hasBegun(step: Step): boolean {
    return this.#has(`${step}.lock`);
  }

  /** CRIU writes the inventory last. */
  get isComplete(): boolean {
    return this.#has('images/inventory.img');
  }

  /** When the dump had stopped the task, by the wall clock. Zero if CRIU has not loaded our plugin. */
  get stoppedAtMs(): number {
    return statSync(join(this.path, 'dump.stopped'), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  }

  /** Undefined until the step has written its facts. */
  factsOf(step: Step): Record<string, string> | undefined {
    const lines = this.#read(`${step}.facts`).split('\n').slice(0, -1);
    return lines.length === 0 ? undefined : Object.fromEntries(lines.map((line) => line.split('\t')));
  }

  /** The restored task has file locks that it has not taken yet. */
  get awaitsLocks(): boolean {
    return /^lock /m.test(this.#read('restore.repairs')) && !this.#has('restore.locked');
  }

  isReleased(step: Step): boolean {
    return this.#has(`${step}.released`);
  }

  /** Resolves when the task is saved and held. Its release ends it, unless `keepsRunning`. @throws StepFailed */
  dump(runtime: Runtime, container: string, keepsRunning: boolean, parent?: CheckpointFolder): Promise<void> {
    return this.#runUntilHeld(
      'dump',
      runtime,
      [
        'checkpoint',
        ...(runtime.dumpOptions ?? []),
        ...this.#since(parent),
        ...(keepsRunning ? ['--leave-running'] : []),
      ],
      container,
    );
  }

  /** Saves the memory of a task that runs on. @throws StepFailed */
  preDump(runtime: Runtime, container: string, parent?: CheckpointFolder): Promise<void> {
    writeFileSync(join(this.path, 'dump.container'), container);
    return this.#run('dump', runtime, ['checkpoint', PRE_DUMP, ...this.#since(parent)], container);
  }

  /** For a streamed round of a pre-copy that the target has received. CRIU frees pages only while it writes, which leaves the last ones. */
  freeSentPages(): void {
    if (!this.isStreamed) return;
    for (const name of readdirSync(this.images).filter((each) => PAGES_FILE.test(each))) {
      const path = join(this.images, name);
      const { size } = statSync(path);
      truncateSync(path, 0);
      truncateSync(path, size);
    }
  }

  #since(parent?: CheckpointFolder): string[] {
    return parent ? ['--parent-path', relative(this.images, parent.images)] : [];
  }

  /**
   * A restore reads the pages that this checkpoint lacks from `images/parent`, as a user who cannot enter the folder above.
   * So they are moved there. @param from by default, where the link leads that a dump has left
   */
  takeParent(from?: string): void {
    if (from === undefined) nestLinkedParents(this.images);
    else renameSync(from, join(this.images, 'parent'));
  }

  get hasParent(): boolean {
    return this.#has('images/parent');
  }

  /** Resolves when the task is restored and held. Its release lets it run. @throws StepFailed */
  async restore(
    runtime: Runtime,
    container: string,
    { bundle, pidFile }: Bundle,
    { repairs, variables }: RestorePlan = { repairs: [] },
  ): Promise<void> {
    if (!this.hasBegun('restore'))
      writeFileSync(join(this.path, 'restore.repairs'), repairs.map((line) => `${line}\n`).join(''));
    const stored = this.storedPages;
    const mounting = stored
      ? [
          join(runtime.environment.CRIU_LIBS_DIR, 'drvs-mount-pages'),
          String(stored.uid),
          stored.poolFolder,
          stored.path,
        ]
      : [];
    await this.#runUntilHeld(
      'restore',
      { ...runtime, runc: [...mounting, ...runtime.runc], variables },
      [
        'restore',
        ...(this.isStreamed && !stored ? ['--auto-dedup'] : []),
        '--detach',
        '--bundle',
        bundle,
        '--pid-file',
        pidFile,
      ],
      container,
    );
    const unread = stored && unreadPagesReason(this.#read('work/restore.log'));
    if (unread) throw new StepFailed(`cannot read its pages from the pool: ${unread}`, false);
  }

  /** Has the held task take its file locks, and waits while others hold them. @throws StepFailed */
  async takeLocks(timeoutMs = 1_000 * STEP_TIMEOUT_SECONDS): Promise<void> {
    if (!this.awaitsLocks) return;
    writeFileSync(join(this.path, 'restore.locking'), '');
    this.#wake('restore');
    const isOver = (): boolean => !this.exists || this.#has('restore.locked') || this.#has('restore.status');
    if (!(await poll(isOver, { timeoutMs, intervalMs: POLL_MS })))
      throw new StepFailed('another program holds one of its file locks', false);
    if (!this.#has('restore.locked')) this.#requireSuccess('restore');
  }

  /** Completes a step that is held. @throws StepFailed */
  async release(step: Step): Promise<void> {
    const hold = join(this.path, `${step}.hold`);
    if (existsSync(hold)) renameSync(hold, join(this.path, `${step}.released`));
    this.#wake(step);
    await this.idle(step);
    this.#requireSuccess(step);
  }

  /** Unless it was released, the step fails: a saved task runs on, and a restored one is killed. */
  abort(step: Step): void {
    rmSync(join(this.path, `${step}.hold`), { force: true });
    this.#wake(step);
    if (step !== 'dump') return;
    // A streamed dump may be waiting for its pages to be sent.
    rmSync(join(this.images, SENT_FILE), { force: true });
    this.trial.kill('restore');
  }

  /** Aborts a step, and waits for its end. Killing is the last resort: CRIU then leaves the task's TCP sockets in repair mode. */
  async stop(step: Step, { graceMs, silenceMs } = PATIENCE): Promise<void> {
    this.abort(step);
    const ending = this.idle(step).then(() => true);
    while (!(await within(graceMs, ending))) if (Date.now() - this.writtenAtMs >= silenceMs) this.kill(step);
  }

  /** The step fails at once, even if CRIU is blocked in the kernel, and cannot begin later. */
  kill(step: Step): void {
    if (!existsSync(this.path)) return;
    if (step === 'dump') this.trial.kill('restore');
    writeFileSync(join(this.path, `${step}.killed`), '');
    const pid = Number(this.#read(`${step}.pid`));
    try {
      // The pid may have been reused.
      if (readlinkSync(`/proc/${pid}/cwd`) !== realpathSync(this.path)) return;
      for (const target of [pid, -pid]) process.kill(target, 'SIGKILL');
    } catch (error) {
      if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }

  #wake(step: Step): void {
    if (this.#has(`${step}.wake`)) writeFileSync(join(this.path, `${step}.wake`), '.', { flag: 'r+' });
  }

  async #runUntilHeld(step: Step, runtime: Runtime, action: string[], container: string): Promise<void> {
    if (!this.hasBegun(step)) {
      writeFileSync(join(this.path, `${step}.hold`), '');
      writeFileSync(join(this.path, `${step}.container`), container);
    }
    let hasEnded = false;
    const running = this.#run(step, runtime, action, container);
    const settle = (): void => {
      hasEnded = true;
    };
    running.then(settle, settle);
    await poll(() => hasEnded || (this.#has(`${step}.held`) && !this.#has(`${step}.status`)), {
      timeoutMs: Number.POSITIVE_INFINITY,
      intervalMs: POLL_MS,
    });
    if (hasEnded) await running;
  }

  /** CRIU then fails at its next file, and lets the task run on. A complete dump is left alone. */
  removePartialDump(): void {
    if (!this.isComplete) rmSync(this.images, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Resolves when the step is not running. */
  async idle(step: Step): Promise<void> {
    if (!this.#has(`${step}.lock`) || this.#has(`${step}.status`)) return;
    const timeoutMs = 2_000 * STEP_TIMEOUT_SECONDS;
    await execute('flock', [join(this.path, `${step}.lock`), 'true'], { timeoutMs });
  }

  remove(): Promise<void> {
    return rm(this.path, { recursive: true, force: true, maxRetries: 5 });
  }

  async #run(
    step: Step,
    { runc, environment, poolFolder, uid, projectGids, gids, hostGid, variables }: Runtime,
    action: string[],
    container: string,
  ): Promise<void> {
    const work = join(this.path, 'work');
    const command = [
      ...[...runc, '--log', join(work, `${step}.runc`), '--log-format', 'json', ...action],
      ...['--tcp-established', '--file-locks', '--manage-cgroups-mode', 'ignore'],
      ...['--image-path', this.images, '--work-path', work, container],
    ];
    await new Promise<void>((resolve, reject) => {
      spawn('flock', ['--close', `${step}.lock`, 'sh', '-c', ONCE, 'sh', step, ...command], {
        cwd: this.path,
        env: {
          ...environment,
          ...variables,
          DRVS_CHECKPOINT: this.path,
          DRVS_STEP: step,
          DRVS_TASK_UID: uid?.toString(),
          DRVS_PROJECT_GIDS: projectGids?.join(),
          DRVS_SITE_GIDS: gids?.join(),
          DRVS_HOST_GID: hostGid?.toString(),
          DRVS_PRE_DUMP: action.includes(PRE_DUMP) ? 'yes' : undefined,
          DRVS_POOL_FOLDER: poolFolder,
          DRVS_STREAMED_IMAGES: step === 'dump' && this.isStreamed ? this.images : undefined,
          LC_ALL: 'C',
        },
        detached: true,
        stdio: 'ignore',
      })
        .once('error', reject)
        .once('exit', () => resolve());
    });
    this.#requireSuccess(step);
  }

  #requireSuccess(step: Step): void {
    const status = this.#read(`${step}.status`).trim();
    if (status === '0') return;
    const refusal = this.#read(`${step}.error`) || criuReason(this.#read(`work/${step}.log`));
    const failure = /"level":"error","msg":"(.*?)","time"/.exec(this.#read(`work/${step}.runc`))?.[1];
    throw new StepFailed(refusal ?? failure ?? `the ${step} was interrupted`, refusal !== undefined);
  }

  #has(name: string): boolean {
    return existsSync(join(this.path, name));
  }

  #read(name: string): string {
    return this.#has(name) ? readFileSync(join(this.path, name), 'utf8') : '';
  }
}

const isFolder = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true;

/** The oldest goes first, as a link is relative. */
function nestLinkedParents(images: string): void {
  const link = join(images, 'parent');
  if (!lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink()) return;
  const parent = realpathSync(link);
  nestLinkedParents(parent);
  unlinkSync(link);
  renameSync(parent, link);
}

const statsIn = (...folders: string[]): Stats[] =>
  folders.flatMap((folder) =>
    (existsSync(folder) ? readdirSync(folder) : []).flatMap(
      (name) => statSync(join(folder, name), { throwIfNoEntry: false }) ?? [],
    ),
  );
