/**
 * Services (docs/using/services.md). Each is one job, which is requeued whenever it ends. A stopped service is a cancelled job that
 * the job table keeps, and a restart requeues it.
 */
import { resolve } from 'node:path/posix';
import {
  type AddService,
  DrvsError,
  homeOf,
  MAX_SERVICES,
  msg,
  type ServiceAction,
  type ServiceRow,
  serviceApplicationOf,
} from '@drvs/contracts';
import { Deadline, SerialQueue } from '@drvs/drvmm-core/async';
import { variablePairs } from '../../../supervisor/primary/image-environment.js';
import type { Parts } from '../../../supervisor/primary/parts.js';
import { keyOf } from '../accounting/project-index.js';
import { ownProjectsOf } from '../accounting/projects.js';
import type { JobActor } from '../commands/job-actor.js';
import { changeJobs, controlJobs } from '../commands/job-control.js';
import { requireOwnJobs } from '../commands/job-rights.js';
import type { NewJob } from '../jobs.js';
import { hasEnded, isRunning, type Job, type Submission } from '../records/job-record.js';
import { jobRow, type RowDeps } from '../records/job-row.js';
import type { MailDeps } from '../running/job-mail.js';
import { tasksOf } from '../running/job-tasks.js';
import { runRequestOf } from '../running/queued-run.js';
import type { Runs } from '../running/runs.js';
import { type CapacityDeps, nodeNamesOf } from '../scheduling/capacity.js';
import { mayReach, sharedProjectOf } from './service-access.js';

const MAX_SERVICES_PER_PERSON = 16;
const MAX_SHOWN_CHARACTERS = 1_024;
/** The command and the variables must fit into one message to the task's init. */
const MAX_COMMAND_BYTES = 256 * 1_024;
/** Covers the rest of a DRVM's stop. If that fails, the services start again afterwards. */
const PAUSE_MS = 60_000;

export type ServiceDeps = CapacityDeps & RowDeps & MailDeps & Parts<'people' | 'files'> & { runs: Runs };
export type Person = Pick<Submission, 'user' | 'personId'>;

export class Services {
  /** Two people must not get one name. */
  readonly #additions = new SerialQueue();

  constructor(private readonly deps: ServiceDeps) {}

  /** @throws DrvsError */
  async add(person: Person, service: AddService, signal?: AbortSignal): Promise<Job> {
    const request = await this.#jobOf(person, service);
    return this.#additions.run(() => {
      this.#requireRoomFor(person, service.name);
      return this.deps.jobs.submit(request, signal);
    });
  }

  async #jobOf({ user, personId }: Person, service: AddService): Promise<NewJob> {
    const { people } = this.deps;
    const { name, command, port, sharedWith, project, partition } = service;
    const person = { user, personId: people.idOf(user, personId) };
    const cwd = await this.#directoryOf(user, service.directory);
    if (Buffer.byteLength([...command, ...(service.env ?? [])].join()) > MAX_COMMAND_BYTES)
      throw new DrvsError('PayloadTooLarge', 'the command and its variables exceed 256 KiB', {
        hint: 'Put large data into a file.',
      });
    // Python holds back what it prints to a pipe, so the log would stay empty.
    const variables = variablePairs(['PYTHONUNBUFFERED=1', ...(service.env ?? [])]);
    return {
      submission: {
        ...person,
        kind: 'run',
        cwd,
        command: command
          .join(' ')
          .slice(0, MAX_SHOWN_CHARACTERS)
          .replace(/\p{Cc}/gu, ' '),
        request: runRequestOf(this.deps, service),
        account: project,
        partitions: partition ? [partition] : undefined,
        mayRequeue: true,
        service: { name, port, projectKey: sharedWith && this.#keyOfOwnProject(person, sharedWith) },
      },
      job: { name },
      payload: {
        argv: command,
        env: Object.fromEntries(variables) as Record<string, string>,
        cwd,
        stdin: false,
      },
    };
  }

  async #directoryOf(user: string, directory = '.'): Promise<string> {
    const account = this.deps.people.accountOf(user);
    const path = resolve(homeOf(account), directory);
    // The file API does not reach the site's folders. A missing directory is refused with NotFound.
    if (path !== homeOf(account) && path.startsWith('/home/')) await this.deps.files.stat(path, account?.uid);
    return path;
  }

  #keyOfOwnProject(person: Person, name: string): string {
    if (this.deps.people.table === undefined)
      throw new DrvsError(
        'StateConflict',
        'with a shared account, everybody who may use the DRVM reaches its services',
        {
          field: 'sharedWith',
          hint: 'Name no project, or give the DRVM personal accounts.',
        },
      );
    const project = ownProjectsOf(this.deps, person).find((each) => each.name === name.toLowerCase());
    if (project) return keyOf(project);
    throw new DrvsError('InvalidInput', msg`you are in no project ${name} of this DRVM`, {
      field: 'sharedWith',
      hint: '`drvs project list` shows the projects, and a manager can add you to one.',
    });
  }

  #requireRoomFor({ user }: Person, name: string): void {
    const { table } = this.deps.jobs;
    if (table.serviceNamed(name) || nodeNamesOf(this.deps).includes(name))
      throw new DrvsError('AlreadyExists', msg`the DRVM already has a service or a node named ${name}`, {
        field: 'name',
        hint: 'Choose another name, or remove that service and wait until it has stopped.',
      });
    const all = table.services();
    const own = all.filter((job) => table.submissionOf(job).user === user);
    if (all.length >= MAX_SERVICES || own.length >= MAX_SERVICES_PER_PERSON)
      throw new DrvsError(
        'InsufficientResources',
        msg`a person has at most ${MAX_SERVICES_PER_PERSON} services, and a DRVM ${MAX_SERVICES}`,
        { hint: 'Remove a service first.' },
      );
  }

  /** Resolves when the request is durable. The service may still be stopping. @throws DrvsError */
  async control(actor: JobActor, job: Job, action: ServiceAction): Promise<void> {
    const { deps } = this;
    const selected = [{ job }];
    requireOwnJobs(deps, actor, `service.${action}`, selected);
    if (action === 'restart') return this.#restart(actor, job);
    // Both changes share one write, so no failover finds a removed service that still runs.
    const stopping = controlJobs(deps, selected, 'cancel', actor);
    if (action === 'remove') {
      const submission = deps.jobs.table.submissionOf(job);
      Object.assign(submission, { mayRequeue: false, service: { ...submission.service, isRemoved: true } });
      deps.jobs.table.saveLater(submission);
    }
    await Promise.all([stopping, deps.jobs.table.flush()]);
  }

  async #restart(actor: JobActor, job: Job): Promise<void> {
    const { deps } = this;
    const selected = [{ job }];
    if (job.state === 'COMPLETING' && job.run!.stop!.state === 'CANCELLED')
      throw new DrvsError('StateConflict', 'the service is still stopping', { hint: 'Try again.' });
    if (hasEnded(job) && job.upkeep) job.upkeep.keptMs = undefined;
    // A service that its owner may not release must not be stopped either.
    if (job.isHeld && !hasEnded(job)) await controlJobs(deps, selected, 'release', actor);
    if (job.state !== 'PENDING') await controlJobs(deps, selected, 'requeue', actor);
    if (job.isHeld) await controlJobs(deps, selected, 'release', actor);
    // A start time that a manager has set stays.
    if (job.decided?.includes('starttime')) return;
    await changeJobs(deps, selected, () =>
      Object.assign(job, { notBefore: Date.now(), upkeep: job.upkeep && { ...job.upkeep, quickEnds: 0 } }),
    );
  }

  /** Implements `service.shutDown`. @returns how many services still run */
  shutDown(): number {
    const { jobs, runs, table } = this.deps;
    jobs.servicePause = new Deadline(PAUSE_MS);
    const running = jobs.table.services().filter(isRunning);
    for (const job of running) runs.stop(job, 'PENDING', msg`the DRVM was stopped`);
    return running.filter((job) => tasksOf(table, job).some((task) => task && task.state !== 'ended')).length;
  }

  /** @param user who asks */
  rowOf(job: Job, user: string): ServiceRow {
    const { deps } = this;
    const submission = deps.jobs.table.submissionOf(job);
    const { name, port } = submission.service!;
    const { reason, detail, detailText, restarts, cpus, memoryMiB, ...row } = jobRow(deps, { job });
    const state = stateOf(job, reason);
    const isUp = isRunning(job);
    return {
      name,
      user: submission.user,
      command: submission.command!,
      state,
      reason: state === 'waiting' ? reason : null,
      detail,
      detailText,
      job: job.id,
      pid: isUp ? row.pids[0]! : null,
      node: isUp ? row.nodes[0]! : null,
      startedAt: isUp ? row.startedAt : null,
      nextStartAt: row.expectedStartAt,
      restarts,
      cpus,
      memoryMiB,
      port: port ?? null,
      sharedWith: sharedProjectOf(deps, submission)?.name ?? null,
      application: port && mayReach(deps, submission, user) ? serviceApplicationOf(job.id) : null,
    };
  }
}

function stateOf(job: Job, reason: string | null): ServiceRow['state'] {
  if (hasEnded(job) && !isRunning(job)) return 'stopped';
  if (job.state === 'PENDING') return reason === 'BeginTime' && job.upkeep?.quickEnds ? 'crashed' : 'waiting';
  return job.state === 'RUNNING' ? 'running' : 'stopping';
}
