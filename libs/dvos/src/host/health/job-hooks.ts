/** The site's prolog and epilog. They run on a node before a job's task arrives there, and after it has left. */
import { DrvsError, type Localizable } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { HostLog } from '../log.js';
import type { SiteCommands } from './site-command.js';

/** A failure counts this long when the API compares nodes. */
const RECENT_MS = 60_000;

type Hook = 'prolog' | 'epilog';
type Variables = Record<string, string>;

export interface HookFailure {
  readonly cause: Localizable;
  /** No other person's job has failed the hook since it last passed. */
  readonly isOfOnePerson: boolean;
}

export class JobHooks {
  readonly #failures = new Map<Hook, HookFailure & { recent: Deadline; isReported: boolean }>();
  /** The uids of the jobs that have failed each hook since it last passed. */
  readonly #failingUids = new Map<Hook, Set<string | undefined>>();
  readonly #epilogs = new Set<Promise<boolean>>();

  constructor(
    private readonly commands: SiteCommands,
    private readonly programs: Partial<Record<Hook, readonly string[]>>,
    private readonly log: HostLog,
  ) {}

  get hasUnreportedFailure(): boolean {
    return this.#failures.values().some(({ isReported }) => !isReported);
  }

  /** The configured hooks, each with its failure since the last report. A probe gets the recent ones too. */
  report(isProbe: boolean): [Hook, HookFailure | undefined][] {
    return (['prolog', 'epilog'] as const)
      .filter((hook) => this.programs[hook])
      .map((hook) => {
        const failure = this.#failures.get(hook);
        if (!failure || (failure.isReported && (!isProbe || failure.recent.hasPassed)))
          return [hook, undefined];
        failure.isReported ||= !isProbe;
        return [hook, failure];
      });
  }

  /** Waits for the epilogs that are running, since they prepare the node too. @throws DrvsError StateConflict */
  async beforeJob(variables: Variables): Promise<void> {
    if ((await Promise.all(this.#epilogs)).includes(false))
      throw new DrvsError('StateConflict', "the site's epilog of an earlier job has failed on the node");
    if (!(await this.#run('prolog', variables)))
      throw new DrvsError('StateConflict', "the site's prolog has failed on the node");
  }

  /** Runs in the background, so that it does not lengthen the pause of a job that moves away. */
  afterJob(variables: Variables): void {
    const epilog = this.#run('epilog', variables).finally(() => this.#epilogs.delete(epilog));
    this.#epilogs.add(epilog);
  }

  /** @returns false if it has failed */
  async #run(hook: Hook, variables: Variables): Promise<boolean> {
    const program = this.programs[hook];
    const cause =
      program && (await this.commands.run(program, { ...variables, SLURM_SCRIPT_CONTEXT: `${hook}_slurmd` }));
    if (cause === undefined) {
      this.#failingUids.delete(hook);
      return true;
    }
    const uids = this.#failingUids.getOrInsert(hook, new Set()).add(variables.SLURM_JOB_UID);
    this.log.warn({ ...variables, cause: String(cause) }, `the ${hook} has failed`);
    this.#failures.set(hook, {
      cause,
      isOfOnePerson: uids.size === 1,
      recent: new Deadline(RECENT_MS),
      isReported: false,
    });
    return false;
  }
}
