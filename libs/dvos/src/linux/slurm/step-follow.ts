/** While its ranks run, `srun` keeps a request waiting for signals. It repeats that with their statuses when they have ended. */
import { SIGKILL, signalByNumber } from '../../processes/signals.js';
import { formatIndexes } from '../jobs/commands/ranges.js';
import { type Exit, SSH_STEP, type Step } from '../jobs/records/job-record.js';
import { type Actions, ask } from '../jobs/running/actions.js';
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
    const exits = statuses
      .split(' ')
      .map((status): Exit => ({ code: (Number(status) >> 8) & 0xff, signal: Number(status) & 0x7f }));
    const worst = exits.reduce((a, b) => (shellCodeOf(b) > shellCodeOf(a) ? b : a));
    if (job?.run && step) await deps.whileUnderWay(async () => deps.runs.endStep(job, step, worst));
    const text =
      command === 'salloc' ? `salloc: Relinquishing job allocation ${id}\n` : failuresOf(exits, step);
    return ['err', text, 'exit', `${shellCodeOf(worst)}`];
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

/** An MPI launcher reports them itself. */
function failuresOf(exits: readonly Exit[], step: Step | undefined): string {
  if (step?.name === SSH_STEP && step.isOverlapping) return '';
  const failed = step?.isMpi ? [] : [...exits.keys()].filter((rank) => shellCodeOf(exits[rank]!) !== 0);
  const groups = Map.groupBy(failed, (rank) => {
    const { code, signal } = exits[rank]!;
    return signal ? `Killed by ${signalByNumber(signal)?.name ?? signal}` : `Exited with exit code ${code}`;
  });
  return [...groups]
    .map(
      ([how, ranks]) =>
        `srun: error: task${ranks.length > 1 ? 's' : ''} ${formatIndexes(ranks.reverse())}: ${how}\n`,
    )
    .join('');
}
