/** While its ranks run, `srun` keeps a request waiting for signals. It repeats that with their statuses when they have ended. */
import { SIGKILL, signalByNumber } from '../../processes/signals.js';
import { measure } from '../../supervisor/primary/usage.js';
import { formatIndexes } from '../jobs/commands/ranges.js';
import { type Exit, type Job, OOM_SIGNAL, SSH_STEP, type Step } from '../jobs/records/job-record.js';
import { type Actions, ask } from '../jobs/running/actions.js';
import { memoryKillsOf } from '../jobs/running/job-tasks.js';
import type { SlurmDeps } from './invocation.js';

/** @param seen the position of the last signal that it has passed on */
export const askAboutStep = (command: string, job: number, token: string, seen: number): Actions =>
  ask(command, 'step', job, token, seen);

export async function followStep(
  deps: SlurmDeps,
  command: string,
  [id, token = '', seen, statuses]: string[],
  signal: AbortSignal,
): Promise<Actions> {
  const job = deps.jobs.table.find(Number(id));
  const step = job?.run?.steps.find((each) => each.token === token);
  if (statuses !== undefined) {
    const reported = statuses
      .split(' ')
      .map((status): Exit => ({ code: (Number(status) >> 8) & 0xff, signal: Number(status) & 0x7f }));
    const exits = job && step ? await withMemoryKills(deps, job, step, reported) : reported;
    const worst = exits.reduce((a, b) => (shellCodeOf(b) > shellCodeOf(a) ? b : a));
    // The job may have been requeued during the measurement.
    if (step && job?.run?.steps.includes(step))
      await deps.whileUnderWay(async () => deps.runs.endStep(job, step, worst));
    const relinquished = step?.isQuiet ? '' : `salloc: Relinquishing job allocation ${id}\n`;
    const text = command === 'salloc' ? relinquished : failuresOf(exits, step);
    return ['err', text, 'exit', `${worst.signal === OOM_SIGNAL ? 1 : shellCodeOf(worst)}`];
  }
  const isOver = (): boolean => job?.run === undefined || job.endedAt !== undefined;
  const next = (): Step['signals'][number] | undefined =>
    step?.signals.find(({ position }) => position > Number(seen));
  await deps.callers.wait(token, () => isOver() || next() !== undefined, signal);
  if (!isOver())
    return [
      step!.isMpi ? 'signal-launcher' : 'signal',
      `${next()!.signal}`,
      ...askAboutStep(command, job!.id, token, next()!.position),
    ];
  const revoked = [
    'err',
    `${command}: Job allocation ${id} has been revoked: ${job?.state ?? 'it has ended'}\n`,
  ];
  return command === 'salloc' ? revoked : [...revoked, 'signal', `${SIGKILL}`];
}

const shellCodeOf = ({ code, signal }: Exit): number => (signal ? 128 + signal : code);

/** As in Slurm, a killed rank is out of memory if the kernel has killed at the job's limit during its step. */
async function withMemoryKills(deps: SlurmDeps, job: Job, step: Step, exits: Exit[]): Promise<Exit[]> {
  const isKilled = (exit: Exit): boolean => shellCodeOf(exit) === 128 + SIGKILL;
  // The kernel may have killed a rank that was above its step's limit too. That kill must not count for a later step.
  const isKilledOrOver = (exit: Exit): boolean => isKilled(exit) || exit.signal === OOM_SIGNAL;
  if (!exits.some(isKilledOrOver) || step.name === SSH_STEP || job.run!.stop) return exits;
  await measure(deps);
  if (memoryKillsOf(deps.table, job) <= (step.earlierMemoryKills ?? 0)) return exits;
  return exits.map((exit) => (isKilled(exit) ? { code: 0, signal: OOM_SIGNAL } : exit));
}

/** An MPI launcher reports them itself. */
function failuresOf(exits: readonly Exit[], step: Step | undefined): string {
  if (step?.name === SSH_STEP && step.isOverlapping) return '';
  const failed = step?.isMpi ? [] : [...exits.keys()].filter((rank) => shellCodeOf(exits[rank]!) !== 0);
  const groups = Map.groupBy(failed, (rank) => {
    const { code, signal } = exits[rank]!;
    if (signal === OOM_SIGNAL) return 'Out Of Memory';
    return signal ? `Killed by ${signalByNumber(signal)?.name ?? signal}` : `Exited with exit code ${code}`;
  });
  return [...groups]
    .map(
      ([how, ranks]) =>
        `srun: error: task${ranks.length > 1 ? 's' : ''} ${formatIndexes(ranks.reverse())}: ${how}\n`,
    )
    .join('');
}
