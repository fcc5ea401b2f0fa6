/** Each person has their own task of an application, so that what they do in it is done in their name. */

import { createHash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { APPLICATIONS, APPLICATIONS_FOLDER, type ApplicationName, DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { forAccount, inHomeOf } from '../people/account-environment.js';
import type { Parts } from '../primary/parts.js';
import { jupyterPath } from '../primary/software-environment.js';
import type { Task } from '../primary/task.js';
import { isListening } from './listening.js';

const RESPOND_WITHIN_MS = 3_000;
const LISTEN_TIMEOUT_SECONDS = 300;
const RETRY_MS = 50;
/** A failure that nobody has asked for within this time is dropped. */
const KEEP_FAILURE_MS = 30_000;
const STOP_GRACE_MS = 10_000;
const STOPPED = 'it was stopped';

interface Start {
  state: 'installing' | 'launching' | 'ready';
  done?: Promise<void>;
}

export type ApplicationDeps = Parts<
  'table' | 'tasks' | 'launcher' | 'signal' | 'spec' | 'whileUnderWay' | 'installApplication' | 'people'
>;

/** Whether the port is that of an application which acts as another person. */
export function servesAnotherPerson({ record }: Task, port: number, user: string): boolean {
  return record.user !== user && APPLICATIONS[record.application as ApplicationName]?.port === port;
}

function personalEnvironment(name: ApplicationName, user: string): Record<string, string> {
  // A token without an owner acts under its own name, which can be any text.
  const folder = /^\w[\w.+@-]*$/.test(user) ? user : createHash('sha256').update(user).digest('hex');
  const parents = Object.entries(APPLICATIONS[name].personalFolders ?? {});
  return Object.fromEntries(parents.map(([variable, parent]) => [variable, `${parent}/${folder}`]));
}

function withoutUserPackages(name: ApplicationName): string[] {
  const [program, ...args] = APPLICATIONS[name].argv;
  const folder = `${APPLICATIONS_FOLDER}/${name}/bin`;
  return [`${folder}/python`, '-s', `${folder}/${program}`, ...args];
}

export class Applications {
  /** By application and person. */
  readonly #starts = new Map<string, Start>();

  constructor(private readonly deps: ApplicationDeps) {}

  /** Without `user`, this finds anybody's instance. */
  find(name: ApplicationName, user?: string): Task | undefined {
    return this.deps.table
      .alive()
      .find(
        ({ record, isTerminating, isPostponed }) =>
          record.application === name &&
          !isTerminating &&
          !isPostponed &&
          (user === undefined || record.user === user),
      );
  }

  async start(name: ApplicationName, user: string): Promise<Pick<Start, 'state'>> {
    const key = `${name} ${user}`;
    const start = this.#starts.get(key) ?? { state: 'launching' };
    const forget = (): boolean => this.#starts.get(key) === start && this.#starts.delete(key);
    if (start.done === undefined) {
      this.#starts.set(key, start);
      start.done = this.#run(name, user, start);
      start.done.then(forget, () => setTimeout(forget, KEEP_FAILURE_MS).unref());
    }
    await within(RESPOND_WITHIN_MS, start.done).catch((error: unknown) => {
      forget();
      throw error;
    });
    return { state: start.state };
  }

  async stop(name: ApplicationName, user?: string, orAll = false): Promise<void> {
    const own = this.find(name, user);
    if (own !== undefined) return this.#end(own);
    if (this.deps.people.table) return;
    if (!orAll) return this.#requireNoInstance(name);
    const all = this.deps.table.alive().filter(({ record }) => record.application === name);
    await Promise.all(all.map((task) => this.#end(task)));
  }

  async #end(task: Task): Promise<void> {
    const { tasks, signal } = this.deps;
    tasks.terminate(task, STOPPED);
    await within(STOP_GRACE_MS, tasks.wait(task.pid, signal));
    tasks.abort(task, STOPPED);
  }

  /** Somebody who means to stop another person's instance must not be told that it has stopped. */
  #requireNoInstance(name: ApplicationName): void {
    const other = this.find(name);
    if (other === undefined) return;
    throw new DrvsError(
      'StateConflict',
      msg`you have no ${APPLICATIONS[name].title} running, and that of ${other.record.user} was not stopped`,
      { hint: msg`To stop it, end its task: \`drvs kill ${this.deps.spec().drvmName} ${other.pid}\`.` },
    );
  }

  /** Says why a person's instance is gone, unless it has exited or was stopped. @throws DrvsError NotFound */
  requireNotKilled(name: ApplicationName, user: string | undefined): void {
    const last = this.deps.table
      .all()
      .findLast(({ record }) => record.application === name && record.user === user);
    const reason = last?.record.ending?.reason;
    if (!reason || reason === STOPPED) return;
    const { title, memoryMiB } = APPLICATIONS[name];
    throw new DrvsError('NotFound', msg`${title} has ended: ${reason}`, {
      hint: msg`Open it again from the portal. It needs a DRVM with at least ${memoryMiB} MiB of memory.`,
      details: { reason: 'refused' },
    });
  }

  async #run(name: ApplicationName, user: string, start: Start): Promise<void> {
    const task = this.find(name, user) ?? (await this.#launch(name, user, start, APPLICATIONS[name].argv));
    try {
      await this.#awaitListening(name, task);
    } catch (error) {
      const { ending } = task.record;
      if (!APPLICATIONS[name].isPython || !ending || ending.reason) throw error;
      // A broken package in ~/.local must not lock its user out. The pool's copy runs without those; its kernels keep them.
      const isolated = await this.#launch(name, user, start, withoutUserPackages(name)).catch(() =>
        Promise.reject(error),
      );
      await this.#awaitListening(name, isolated);
    }
    start.state = 'ready';
  }

  async #awaitListening(name: ApplicationName, task: Task): Promise<void> {
    const { title, port } = APPLICATIONS[name];
    const hint = msg`See its output: \`drvs logs ${this.deps.spec().drvmName} ${task.pid}\`.`;
    for (let waitedMs = 0; !(await isListening(task, port)); waitedMs += RETRY_MS) {
      this.deps.signal.throwIfAborted();
      const { ending } = task.record;
      if (ending) {
        const cause = ending.reason ?? msg`exit code ${ending.exitCode}`;
        throw new DrvsError('StateConflict', msg`${title} ended before it accepted a connection: ${cause}`, {
          hint,
        });
      }
      if (waitedMs > LISTEN_TIMEOUT_SECONDS * 1_000)
        throw new DrvsError(
          'StateConflict',
          msg`${title} has not accepted a connection in ${LISTEN_TIMEOUT_SECONDS} s`,
          { hint },
        );
      await delay(RETRY_MS);
    }
  }

  /** The user's or the image's own program comes first in the PATH. */
  async #launch(name: ApplicationName, user: string, start: Start, words: readonly string[]): Promise<Task> {
    const { deps } = this;
    const { title } = APPLICATIONS[name];
    const account = deps.people.accountOf(user);
    const defaults = deps.launcher.defaultEnvironment(user);
    const env = {
      ...forAccount(personalEnvironment(name, user), account),
      JUPYTER_PATH: [jupyterPath(deps.spec().linux?.environment), defaults.JUPYTER_PATH]
        .filter(Boolean)
        .join(':'),
      PATH: `${defaults.PATH}:${APPLICATIONS_FOLDER}/${name}/bin`,
    };
    const argv = words.map((word) => inHomeOf(account, word));
    const launch = (): Promise<Task> =>
      deps.whileUnderWay(() =>
        deps.launcher.start({ argv, env, title: `${title} (${user})`, node: null, user, application: name }),
      );
    try {
      return await launch();
    } catch (error) {
      if (DrvsError.from(error).code !== 'NotFound') throw error;
    }
    start.state = 'installing';
    await deps.installApplication(name);
    start.state = 'launching';
    return launch();
  }
}
