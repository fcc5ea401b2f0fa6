/** Each person has their own task of an application, so that what they do in it is done in their name. */

import { setTimeout as delay } from 'node:timers/promises';
import {
  APPLICATIONS,
  ApplicationName,
  type ApplicationStartState,
  builtInApplication,
  DEFAULT_START_SECONDS,
  DrvsError,
  type JobRow,
  msg,
} from '@drvs/contracts';
import { pollIntervalMs, within } from '@drvs/drvmm-core/async';
import type { Params } from '../../driver/methods.js';
import type { Parts } from '../primary/parts.js';
import type { Task, TaskRequest } from '../primary/task.js';
import { builtInCommand, withoutUserPackages } from './application-command.js';
import { isListening } from './listening.js';

const RESPOND_WITHIN_MS = 3_000;
const RETRY_MS = 50;
/** A failure that nobody has asked for within this time is dropped. */
const KEEP_FAILURE_MS = 30_000;
/** The end of a job stays known for this long, or the next poll of a second tab would submit it again. */
const OTHER_TABS_MS = 1_500;
const STOP_GRACE_MS = 10_000;
const STOPPED = { cause: 'application-stopped', reason: 'it was stopped' } as const;
/** A shell's exit code for a command that it cannot find. */
const COMMAND_NOT_FOUND = 127;

type Request = Params<'application.launch'>;

interface Start {
  state: ApplicationStartState['state'];
  task?: Task;
  done?: Promise<void>;
  /** Set once it has failed. A request for other resources does not get that failure. */
  hasFailedFor?(request: Request): boolean;
}

export type ApplicationDeps = Parts<
  | 'table'
  | 'tasks'
  | 'launcher'
  | 'signal'
  | 'spec'
  | 'whileUnderWay'
  | 'installApplication'
  | 'people'
  | 'jobOf'
  | 'cancelJobOf'
>;

/** Undefined for a task that is no application. */
export const applicationOf = ({ record }: Task): Task['record']['siteApplication'] =>
  record.siteApplication ?? builtInApplication(record.application ?? '');

const titleOf = (task: Task): string => applicationOf(task)!.title;

/** Whether the port is that of an application which acts as another person. */
export function servesAnotherPerson(task: Task, port: number, user: string): boolean {
  return task.record.user !== user && applicationOf(task)?.port === port;
}

export const notRunning = (name: string): DrvsError =>
  new DrvsError('NotFound', msg`${builtInApplication(name)?.title ?? name} is not running`, {
    hint: 'Open it again from the portal.',
    details: { reason: 'refused' },
  });

export class Applications {
  /** By application and person. */
  readonly #starts = new Map<string, Start>();

  constructor(private readonly deps: ApplicationDeps) {}

  /** Without `user`, this finds anybody's instance. */
  find(name: string, user?: string): Task | undefined {
    return this.deps.table
      .alive()
      .find((task) => task.record.application === name && this.#isInstanceOf(task, user));
  }

  list(
    user: string,
  ): { name: string; title: string; isQueued: boolean; job?: string; isOutdated: boolean }[] {
    return this.deps.table
      .alive()
      .filter((task) => applicationOf(task) && this.#isInstanceOf(task, user))
      .map((task) => {
        const job = this.#jobOf(task);
        return {
          name: task.record.application!,
          title: titleOf(task),
          isQueued: job?.state === 'PENDING',
          job: job?.id,
          isOutdated: this.isOutdated(task),
        };
      });
  }

  /** JupyterLab's new kernels get the current software environment, but its extensions, such as widgets, do not. */
  isOutdated(task: Task | undefined): boolean {
    const { application, environment } = task?.record ?? {};
    const current = this.deps.spec().linux?.environment?.version ?? null;
    return application === 'jupyterlab' && environment !== undefined && environment !== current;
  }

  #isInstanceOf(task: Task, user: string | undefined): boolean {
    if (task.isTerminating || task.isPostponed || (user !== undefined && task.record.user !== user))
      return false;
    return !['COMPLETING', 'CANCELLED'].includes(this.#jobOf(task)?.state ?? '');
  }

  #jobOf(task: Task | undefined): JobRow | undefined {
    return task?.record.applicationJob && this.deps.jobOf?.(task);
  }

  #lastOf(name: string, user: string | undefined): Task | undefined {
    return this.deps.table
      .all()
      .findLast(({ record }) => record.application === name && record.user === user);
  }

  async start(request: Request, isReload = false): Promise<ApplicationStartState> {
    const { name, user } = request;
    if (isReload && !this.find(name, user)) this.#requireNoEndedJob(this.#lastOf(name, user));
    // A reload has no definition, and must not start the built-in application in place of the site's.
    if (isReload && !this.find(name, user) && this.#lastOf(name, user)?.record.siteApplication)
      throw notRunning(name);
    const key = `${name} ${user}`;
    if (this.#starts.get(key)?.hasFailedFor?.(request) === false) this.#starts.delete(key);
    const start = this.#starts.get(key) ?? { state: 'launching' };
    const forget = (): boolean => this.#starts.get(key) === start && this.#starts.delete(key);
    if (start.done === undefined) {
      this.#starts.set(key, start);
      start.done = this.#run(request, start);
      start.done.then(forget, () => {
        start.hasFailedFor = ({ job }) => isSameJob(job, request.job);
        setTimeout(forget, KEEP_FAILURE_MS).unref();
      });
    }
    await within(RESPOND_WITHIN_MS, start.done).catch((error: unknown) => {
      if (this.#jobOf(start.task)) setTimeout(forget, OTHER_TABS_MS).unref();
      else forget();
      throw error;
    });
    if (start.task) requireSameJob(start.task, request);
    const job = this.#jobOf(start.task);
    return {
      state: start.state,
      queued: job?.state === 'PENDING' ? { job: job.id, reason: job.reason } : undefined,
    };
  }

  async stop(name: string, user?: string, orAll = false): Promise<void> {
    const own = this.find(name, user);
    if (own !== undefined) return this.#end(own);
    if (this.deps.people.table) return;
    if (!orAll) return this.#requireNoInstance(name);
    const all = this.deps.table.alive().filter(({ record }) => record.application === name);
    await Promise.all(all.map((task) => this.#end(task)));
  }

  async #end(task: Task): Promise<void> {
    const { tasks, signal } = this.deps;
    if (this.#jobOf(task)) this.deps.cancelJobOf!(task, STOPPED.reason);
    else tasks.terminate(task, STOPPED);
    await within(STOP_GRACE_MS, tasks.wait(task.pid, signal));
    tasks.abort(task, STOPPED);
  }

  /** Somebody who means to stop another person's instance must not be told that it has stopped. */
  #requireNoInstance(name: string): void {
    const other = this.find(name);
    if (other === undefined) return;
    throw new DrvsError(
      'StateConflict',
      msg`you have no ${titleOf(other)} running, and that of ${other.record.user} was not stopped`,
      { hint: msg`To stop it, end its task: \`drvs kill ${this.deps.spec().drvmName} ${other.pid}\`.` },
    );
  }

  /** Says why a person's instance is gone, unless it has exited or was stopped. @throws DrvsError NotFound */
  requireNotKilled(name: string, user: string | undefined): void {
    const last = this.#lastOf(name, user);
    if (last?.record.ending) this.#requireNoEndedJob(last);
    const { reason, cause } = last?.record.ending ?? {};
    if (!last || !reason || cause === STOPPED.cause) return;
    const memoryMiB = builtInApplication(name)?.memoryMiB;
    throw new DrvsError('NotFound', msg`${titleOf(last)} has ended: ${reason}`, {
      hint: memoryMiB
        ? msg`Open it again from the portal. It needs a DRVM with at least ${memoryMiB} MiB of memory.`
        : 'Open it again from the portal.',
      details: { reason: 'refused' },
    });
  }

  /** @param last the person's latest instance, which is ending or has ended */
  #requireNoEndedJob(last: Task | undefined): void {
    const job = this.#jobOf(last);
    if (job === undefined) return;
    const title = titleOf(last!);
    throw new DrvsError(
      'NotFound',
      job.state === 'TIMEOUT'
        ? msg`${title} has ended, because its job ${job.id} reached its time limit`
        : msg`${title} has ended with its job ${job.id} (${job.state})`,
      { hint: 'Open it again from the portal.', details: { reason: 'refused' } },
    );
  }

  async #run(request: Request, start: Start): Promise<void> {
    const builtIn = request.definition ? undefined : ApplicationName.safeParse(request.name).data;
    const task =
      this.find(request.name, request.user) ??
      (await (builtIn ? this.#launchBuiltIn(builtIn, request, start) : this.#launchForSite(request)));
    start.task = task;
    try {
      await this.#awaitListening(task);
    } catch (error) {
      const { ending, applicationJob: job } = task.record;
      const hasExited = ending && !ending.reason && !this.#wasCancelled(task);
      if (!builtIn || !APPLICATIONS[builtIn].isPython || !hasExited) throw error;
      // A broken package in ~/.local must not lock its user out. The pool's copy runs without those; its kernels keep them.
      const isolated = await this.#launchBuiltIn(
        builtIn,
        { ...request, job },
        start,
        withoutUserPackages(builtIn),
      ).catch(() => Promise.reject(error));
      start.task = isolated;
      await this.#awaitListening(isolated);
    }
    start.state = 'ready';
  }

  /** A job is COMPLETING for a moment after its task has ended, and only a signal then shows that it did not exit. */
  #wasCancelled(task: Task): boolean {
    const state = this.#jobOf(task)?.state;
    return (
      state === 'CANCELLED' ||
      state === 'TIMEOUT' ||
      (state !== undefined && Boolean(task.record.ending?.signal))
    );
  }

  async #awaitListening(task: Task): Promise<void> {
    const { title, port, startSeconds = DEFAULT_START_SECONDS } = applicationOf(task)!;
    const { signal, spec } = this.deps;
    const hint = msg`See its output: \`drvs logs ${spec().drvmName} ${task.pid}\`.`;
    await task.changes.until(() => !task.record.queued || task.state === 'ended', signal);
    for (let waitedMs = 0; !(await isListening(task, port));) {
      signal.throwIfAborted();
      const { ending } = task.record;
      if (ending) {
        if (this.#wasCancelled(task)) this.#requireNoEndedJob(task);
        const exit =
          ending.exitCode === COMMAND_NOT_FOUND
            ? msg`the DRVM lacks its program`
            : msg`exit code ${ending.exitCode}`;
        throw new DrvsError(
          'StateConflict',
          msg`${title} ended before it accepted a connection: ${ending.reason ?? exit}`,
          {
            hint,
          },
        );
      }
      if (waitedMs > startSeconds * 1_000) {
        // It would keep its CPUs and GPUs from other jobs until its time limit.
        if (this.#jobOf(task))
          this.deps.cancelJobOf!(task, `it did not listen on port ${port} within ${startSeconds} s`);
        throw new DrvsError(
          'StateConflict',
          msg`${title} has not accepted a connection in ${startSeconds} s`,
          { hint },
        );
      }
      const pauseMs = pollIntervalMs(RETRY_MS, waitedMs);
      await delay(pauseMs);
      waitedMs += pauseMs;
    }
  }

  async #launchForSite(request: Request): Promise<Task> {
    if (request.definition === undefined) throw notRunning(request.name);
    const { title, port, startSeconds, command } = request.definition;
    return this.#launch(request, title, {
      argv: ['/bin/sh', '-c', command],
      siteApplication: { title, port, startSeconds },
    });
  }

  async #launchBuiltIn(
    name: ApplicationName,
    request: Request,
    start: Start,
    words = APPLICATIONS[name].argv,
  ): Promise<Task> {
    const { deps } = this;
    const command = builtInCommand(deps, name, request.user, words);
    const { title, program, packages } = APPLICATIONS[name];
    const launch = (): Promise<Task> => this.#launch(request, title, command);
    try {
      if (request.job || program)
        await this.#requireProgram(request.user, program ?? command.argv[0]!, command.env);
      return await launch();
    } catch (error) {
      if (DrvsError.from(error).code !== 'NotFound') throw error;
    }
    if (!packages)
      throw new DrvsError(
        'StateConflict',
        msg`${title} needs the program ${program}, which the DRVM's image lacks`,
        {
          hint: 'Ask an administrator for an image that has it. The manual names its packages, under Notebooks and other web applications.',
        },
      );
    start.state = 'installing';
    await deps.installApplication(name);
    start.state = 'launching';
    return launch();
  }

  /** A job would find its program missing only after its wait in the queue, and a script could not say so. @throws DrvsError NotFound */
  async #requireProgram(user: string, program: string, env: TaskRequest['env']): Promise<void> {
    const { launcher, tasks, whileUnderWay } = this.deps;
    const probe = { argv: [program, '--version'], env, node: null, user };
    tasks.abort(await whileUnderWay(() => launcher.start(probe)), 'it only checked that the program exists');
  }

  #launch(
    { name, user, personId, job }: Request,
    title: string,
    command: Pick<TaskRequest, 'argv' | 'env' | 'siteApplication'>,
  ): Promise<Task> {
    const { launcher, whileUnderWay } = this.deps;
    const instance = { title: `${title} (${user})`, user, personId, application: name, applicationJob: job };
    return whileUnderWay(() => launcher.start({ ...command, ...instance, node: null }));
  }
}

const isSameJob = (a: Request['job'], b: Request['job']): boolean => JSON.stringify(a) === JSON.stringify(b);

/** A person who asks for a GPU must not get their earlier instance without one. @throws DrvsError StateConflict */
function requireSameJob(task: Task, { job }: Request): void {
  if (job === undefined || isSameJob(job, task.record.applicationJob)) return;
  throw new DrvsError('StateConflict', msg`you have already started ${titleOf(task)} with other resources`, {
    hint: 'Stop that instance first, or open it as it is.',
  });
}
