/** A DRVM runs each application once, for all its users. */
import { setTimeout as delay } from 'node:timers/promises';
import { APPLICATIONS, APPLICATIONS_FOLDER, type ApplicationName, DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import type { Primary } from '../primary/primary.js';
import type { Task } from '../primary/task.js';
import { isListening } from './listening.js';

const RESPOND_WITHIN_MS = 3_000;
const LISTEN_TIMEOUT_SECONDS = 300;
const RETRY_MS = 50;
/** A failure that nobody has asked for within this time is dropped. */
const KEEP_FAILURE_MS = 30_000;
const STOP_GRACE_MS = 10_000;

interface Start {
  state: 'installing' | 'launching' | 'ready';
  done?: Promise<void>;
}

export class Applications {
  readonly #starts = new Map<ApplicationName, Start>();

  constructor(private readonly primary: Primary) {}

  find(name: ApplicationName): Task | undefined {
    return this.primary.table
      .alive()
      .find(({ record, isTerminating }) => record.application === name && !isTerminating);
  }

  async start(name: ApplicationName, user: string): Promise<Pick<Start, 'state'>> {
    const start = this.#starts.get(name) ?? { state: 'launching' };
    const forget = (): boolean => this.#starts.get(name) === start && this.#starts.delete(name);
    if (start.done === undefined) {
      this.#starts.set(name, start);
      start.done = this.#run(name, user, start);
      start.done.then(forget, () => setTimeout(forget, KEEP_FAILURE_MS).unref());
    }
    await within(RESPOND_WITHIN_MS, start.done).catch((error: unknown) => {
      forget();
      throw error;
    });
    return { state: start.state };
  }

  async stop(name: ApplicationName): Promise<void> {
    const { tasks, signal } = this.primary;
    const task = this.find(name);
    if (task === undefined) return;
    tasks.terminate(task, 'it was stopped');
    await within(STOP_GRACE_MS, tasks.wait(task.pid, signal));
    tasks.abort(task, 'it was stopped');
  }

  async #run(name: ApplicationName, user: string, start: Start): Promise<void> {
    const { title, port } = APPLICATIONS[name];
    const task = this.find(name) ?? (await this.#launch(name, user, start));
    const hint = msg`See its output: \`drvs logs ${this.primary.o.spec().drvmName} ${task.pid}\`.`;
    for (let waitedMs = 0; !(await isListening(task, port)); waitedMs += RETRY_MS) {
      this.primary.signal.throwIfAborted();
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
    start.state = 'ready';
  }

  /** The user's or the image's own program comes first in the PATH. */
  async #launch(name: ApplicationName, user: string, start: Start): Promise<Task> {
    const { primary } = this;
    const { argv, title } = APPLICATIONS[name];
    const env = { PATH: `${primary.launcher.defaultEnvironment.PATH}:${APPLICATIONS_FOLDER}/${name}/bin` };
    const launch = (): Promise<Task> =>
      primary.whileUnderWay(() =>
        primary.tasks.start({ argv, env, title, node: null, user, application: name }),
      );
    try {
      return await launch();
    } catch (error) {
      if (DrvsError.from(error).code !== 'NotFound') throw error;
    }
    start.state = 'installing';
    await primary.installApplication(name);
    start.state = 'launching';
    return launch();
  }
}
