/** Serves Slurm's commands in tasks. A command sends its invocation, and then the follow-up requests that responses name. */

import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import type { Task } from '../../supervisor/primary/task.js';
import { apptainer, runSif } from '../apptainer/command.js';
import { FATAL } from '../apptainer/entry-script.js';
import { JobError } from '../jobs/job-error.js';
import { type Actions, ask } from '../jobs/running/actions.js';
import { TASK_USER } from '../jobs/running/job-environment.js';
import { noteActivation } from './activate.js';
import { sprio } from './fair-share.js';
import { Question, readInvocation } from './guest-request.js';
import { type GuestInvocation, type SlurmCommand, type SlurmDeps, SUCCESS } from './invocation.js';
import { Listings } from './listings.js';
import { EarlyOutput, parsePositive } from './options.js';
import { sstat } from './running-steps.js';
import { sacct } from './sacct.js';
import { sacctmgr } from './sacctmgr.js';
import { awaitJob, sbatch } from './sbatch.js';
import { scancel } from './scancel.js';
import { scontrol } from './scontrol.js';
import { scrontab } from './scrontab.js';
import { seff } from './seff.js';
import { sinfo } from './sinfo.js';
import { squeue } from './squeue.js';
import { salloc, srun } from './srun.js';
import { ssh } from './ssh.js';
import { sshare } from './sshare.js';
import { followStep } from './step-follow.js';

const COMMANDS = new Map<string, SlurmCommand>(
  Object.entries({
    apptainer,
    'drvs-activate': noteActivation,
    singularity: apptainer,
    'run-singularity': runSif,
    sacct,
    sacctmgr,
    salloc,
    sbatch,
    scancel,
    scontrol,
    scrontab,
    seff,
    sinfo,
    sprio,
    squeue,
    srun,
    ssh,
    sshare,
    sstat,
  }),
);

export class SlurmRequests {
  readonly #listings = new Listings();

  constructor(private readonly deps: SlurmDeps) {}

  /** @returns the response as slurm.c reads it. After a rejection, the command asks again. */
  async serve(task: Task, [kind, ...fields]: string[], signal: AbortSignal): Promise<string> {
    let errorCode = 1;
    const respond = async (): Promise<Actions> => {
      signal.throwIfAborted();
      if (kind !== 'slurm') return this.#followUp(fields, signal);
      const invocation = this.#invocationOf(task, fields, signal);
      errorCode = errorCodeOf(invocation);
      return this.#invoke(invocation);
    };
    // These two are taken for dead when they have no request waiting (jobs/running/callers.ts).
    const responding = ['srun', 'salloc'].includes(fields[0] ?? '')
      ? respond()
      : this.deps.jobs.pacer.run(task.record.user ?? TASK_USER, respond);
    const actions = await responding.catch((error: unknown) => {
      signal.throwIfAborted();
      this.deps.signal.throwIfAborted();
      return actionsFor(error, fields[0] ?? '', errorCode);
    });
    return `0 ${actions.join('\0')}`;
  }

  #invocationOf({ pid, record }: Task, fields: string[], signal: AbortSignal): GuestInvocation {
    const { user = TASK_USER, personId } = record;
    const manages = this.deps.people.rights.managesIn(record);
    const mayCoordinate = this.deps.people.rights.isTrusted(record);
    return readInvocation(fields, { pid, user, manages, mayCoordinate, personId, signal });
  }

  async #invoke(invocation: GuestInvocation): Promise<Actions> {
    const command = COMMANDS.get(invocation.name);
    if (command === undefined) throw new JobError('no such command', { exitCode: 2 });
    const { env, manages } = invocation;
    const reply = await command({ ...this.deps, timeFormat: env.SLURM_TIME_FORMAT, manages }, invocation);
    if (Array.isArray(reply)) return reply;
    const { name, token, user } = invocation;
    const end = reply.repeatSeconds ? ['out', '\n', ...ask(name, 'repeat', reply.repeatSeconds)] : SUCCESS;
    return this.#listings.firstPage(name, token, { ...reply, user, end });
  }

  async #followUp([name = '', kind, subject = '', ...rest]: string[], signal: AbortSignal): Promise<Actions> {
    if (kind === 'wait') return awaitJob(this.deps, Number(subject), signal);
    if (kind === 'repeat')
      return delay((parsePositive(subject) ?? 1) * 1_000, ask(), {
        signal: AbortSignal.any([signal, this.deps.signal]),
      });
    if (kind === 'step') return followStep(this.deps, name, [subject, ...rest], signal);
    return this.#listings.page(name, subject, Number(rest[0]));
  }
}

function errorCodeOf({ name, env }: GuestInvocation): number {
  if ([apptainer, runSif].includes(COMMANDS.get(name)!)) return FATAL;
  if (!['sbatch', 'srun', 'salloc'].includes(name)) return 1;
  return Number.parseInt(env.SLURM_EXIT_ERROR ?? '', 10) & 0xff || 1;
}

/** @param errorCode the exit code for an error that states none */
function actionsFor(thrown: unknown, name: string, errorCode: number): Actions {
  if (thrown instanceof Question) return thrown.actions;
  if (thrown instanceof EarlyOutput) return ['out', thrown.message, ...SUCCESS];
  const { code, message, hint } = DrvsError.from(thrown);
  // The primary is moving, or has no room for another listing.
  if (code === 'OperationUnderWay') throw thrown;
  const { exitCode = errorCode, prefix = 'NAME: error: ' } = thrown instanceof JobError ? thrown : {};
  const lines = [...message.split('\n'), ...(hint ? [hint] : [])];
  return [
    'err',
    lines.map((line) => `${prefix.replace('NAME', name)}${line}\n`).join(''),
    'exit',
    `${exitCode}`,
  ];
}
