import { SIGKILL, signalNamed } from '../../processes/signals.js';
import { controlJobs } from '../jobs/commands/job-control.js';
import { requireOwnJobs } from '../jobs/commands/job-rights.js';
import { splitList } from '../jobs/commands/ranges.js';
import { JobError } from '../jobs/job-error.js';
import { hasEnded, isRunning, isSaved, type Job } from '../jobs/records/job-record.js';
import { runningSteps, signalStep } from '../jobs/running/steps.js';
import { readWithVariables } from './input-variables.js';
import { type SlurmCommand, SUCCESS } from './invocation.js';
import { selectJobs } from './job-selection.js';
import { OptionReader, optionsOf, parsed } from './options.js';

const FILTERS =
  'user|u= me states|state|t= name|jobname|n= partition|p= qos|q= account|A= reservation|R= nodelist|w=';
const READER = new OptionReader(
  'scancel [OPTION...] [JOB[_INDEX][.STEP]...]',
  `${FILTERS} signal|s= batch|b cron|c full|f quiet|Q clusters|cluster|M=`,
  {
    refused: 'interactive|i wckey= hurry|H',
  },
);

const hasStarted = ({ job }: { job: Job }): boolean => isRunning(job) || isSaved(job);

export const scancel: SlurmCommand = (primary, invocation) => {
  const { user } = invocation;
  const { runs } = primary;
  const { options, operands } = readWithVariables(READER, invocation, 'scancel');
  const { steps = [], whole = [] } = Object.groupBy(operands.flatMap(splitList), (name) =>
    name.includes('.') ? 'steps' : 'whole',
  );
  if (operands.length === 0 && !optionsOf(FILTERS).some(({ name }) => options.has(name)))
    throw new JobError('No job identification provided');
  // Other people's jobs must be named, by their ids or by --user.
  if (operands.length === 0 && !options.has('user')) options.set('me', '');
  const signal = parsed(options, 'signal', (text) => signalNamed(text)?.number ?? null) ?? SIGKILL;
  const target = options.has('full') ? 'all' : options.has('batch') ? 'script' : 'steps';
  return primary.whileUnderWay(async () => {
    const selected = selectJobs(primary, operands.length > 0 ? whole : undefined, options, user);
    const ofSteps = selectJobs(
      primary,
      steps.map((each) => each.split('.')[0]!),
      options,
      user,
    );
    requireOwnJobs(
      primary,
      invocation,
      'job.cancel',
      [...selected, ...ofSteps].filter(({ job }) => !hasEnded(job)),
    );
    for (const [name, number] of steps.map((each) => each.split('.'))) {
      for (const { job } of selectJobs(primary, [name!], options, user).filter(hasStarted)) {
        const step = runningSteps(job).find((each) => String(each.number) === number);
        if (step) signalStep(primary, job, step, signal);
        else if (number === 'batch') runs.signal(job, signal, 'script');
      }
    }
    if (signal === SIGKILL) await controlJobs(primary, selected, 'cancel', invocation);
    else for (const { job } of selected.filter(hasStarted)) runs.signal(job, signal, target);
    await primary.jobs.table.flush();
    return SUCCESS;
  });
};
