// The intended differences from Slurm 22.05. A fault of DRVS does not belong here.
//
// No generated script shows the following, so they have no rule below:
// - A step of one task on srun's node reads srun's input itself. Slurm's srun reads ahead and discards the rest, which ends a
//   `while read` loop early. How much it discards depends on timing, so a correct script gives srun its own input.
// - A step can exceed its --mem between two samples, or in shared memory, as on a Slurm that polls. A move restores a task into
//   one control group, which holds the job's limit, and the kernel's other counters include mapped files.
// - A job that is submitted from a job inherits no variable that describes that one. On Slurm, a stale SLURM_CPUS_PER_TASK or
//   SLURM_MEM_PER_CPU makes its steps fail.
import type { Result } from './results.js';

interface Difference {
  readonly subject: string;
  /** `exists` if only one system has the subject. */
  readonly field: string;
  readonly slurm?: string;
  readonly drvs?: string;
}

interface Context {
  /** All scripts of the case. */
  readonly text: string;
  readonly slurm: Result;
  readonly drvs: Result;
}

const onlyOnSlurm =
  (names: RegExp) =>
  ({ field, drvs }: Difference): boolean =>
    names.test(field) && drvs === undefined;
const onlyOnDrvs =
  (names: RegExp) =>
  ({ field, slurm }: Difference): boolean =>
    names.test(field) && slurm === undefined;
const isStep = (subject: string): boolean => /^job .*\.\d+$/.test(subject);

const INTENDED: [reason: string, applies: (difference: Difference, context: Context) => boolean][] = [
  [
    'These describe Slurm’s daemons, ports and network topology, which DRVS does not have.',
    onlyOnSlurm(
      /^SLURM_(CONF|WORKING_CLUSTER|NODE_ALIASES|TOPOLOGY_.*|SRUN_COMM_.*|STEP_LAUNCHER_PORT|PRIO_PROCESS|.*_PACK_GROUP_0)$/,
    ),
  ],
  [
    'Slurm’s commands pass options to its daemons in these. DRVS applies the options without them.',
    onlyOnSlurm(
      /^(SLURM_(GET_USER_ENV|OPEN_MODE|UMASK|LABELIO|UNBUFFEREDIO|OVERCOMMIT|DISTRIBUTION)|SRUN_DEBUG|SLURMD_TRES_BIND)$/,
    ),
  ],
  [
    'A job has an account only if it names one, or its DRVM has projects.',
    onlyOnSlurm(/^SLURM_JOB_ACCOUNT$/),
  ],
  ['Later releases of Slurm set these too.', onlyOnDrvs(/^SLURM_JOB_(START|END)_TIME$/)],
  [
    'Slurm sets these for only some of sbatch, salloc and srun, or of the ways to ask for memory and GPUs. DRVS always does.',
    onlyOnDrvs(
      /^SLURM_(JOB_(UID|GID|USER|GPUS)|GPUS(_PER_(NODE|TASK))?|CPUS_PER_GPU|MEM_PER_(NODE|CPU|GPU))$|^TMPDIR$/,
    ),
  ],
  [
    'A step without GPUs gets empty lists, which hide them from CUDA. On Slurm that takes a cgroup.',
    ({ field, slurm, drvs }) =>
      slurm === undefined &&
      (field === 'SLURM_GPUS_ON_NODE' ? drvs === '0' : /^CUDA_|_STEP_GPUS$/.test(field) && drvs === ''),
  ],
  [
    'A step with --gres=none gets no GPU, as Slurm’s manual says. Slurm ignores that if the step inherits CPUs or memory per GPU.',
    ({ subject, field, drvs }, { text }) =>
      /--(cpus|mem)-per-gpu/.test(text) &&
      new RegExp(`--gres=none .*/task ${subject.split(' ')[0]}`).test(text) &&
      /^CUDA_|_GPUS(_ON_NODE)?$/.test(field) &&
      drvs === (field === 'SLURM_GPUS_ON_NODE' ? '0' : ''),
  ],
  [
    'The --export of sbatch does not apply again to each step, where it would drop the PATH and the modules of the script.',
    ({ field, slurm, drvs }, { text }) =>
      /(#SBATCH|sbatch.*) --export=/.test(text) &&
      ((field === 'SLURM_EXPORT_ENV' && drvs === undefined) ||
        (/^(ENVIRONMENT|EXTRA|SRUN_CPUS_PER_TASK)$/.test(field) && slurm === undefined) ||
        (field === 'EXTRA' && slurm === '1' && /^(step|exported)$/.test(drvs)) ||
        (text.includes('srun sh') && slurm === '2:0' && drvs === '9:0')),
  ],
  [
    'Slurm’s sacct subtracts 128 from an exit code above that. DRVS shows the code.',
    ({ field, slurm, drvs }) =>
      /ExitCode$/.test(field) && Number.parseInt(drvs, 10) === Number.parseInt(slurm, 10) + 128,
  ],
  [
    'Of tasks that end differently, Slurm’s sacct has the exit of any one. DRVS has the highest, with which srun exits on both.',
    ({ subject, field }, { text, drvs }) =>
      /rank( == 0| \+ 1)?\)\)|\[ \$rank/.test(text) &&
      (field === 'DerivedExitCode' ||
        (isStep(subject) && /^(State|ExitCode)$/.test(field) && drvs[subject].NTasks !== '1')),
  ],
  [
    'When srun gets SIGTERM, Slurm kills its tasks. DRVS passes the signal on, so that they can save their work.',
    ({ slurm, drvs }, { text }) =>
      text.includes('kill -TERM $!') &&
      (slurm === '0:9'
        ? drvs === '0:15'
        : slurm !== undefined &&
          slurm.replace(/(?<=signal\d )137/g, '143') === drvs?.replace(/(?<=signal\d )137/g, '143')),
  ],
  [
    'The steps of an --exclusive job see all its GPUs, as its script does. Slurm names only those that the job has asked for.',
    ({ subject, field, drvs }, { text }) =>
      text.includes('--exclusive -w') &&
      !subject.startsWith('script') &&
      /^CUDA_|_GPUS(_ON_NODE)?$/.test(field) &&
      /^(0,1|GPU,GPU|2)$/.test(drvs),
  ],
  [
    'Outside a job, srun --exclusive reserves whole nodes, and its step may use them.',
    ({ field, drvs }, { text }) =>
      /^(\S+=\S+ )?srun .*--exclusive -w/m.test(text) &&
      /^(AllocCPUS|SLURM_CPUS_ON_NODE)$/.test(field) &&
      drvs === '8',
  ],
  [
    'SLURM_STEP_GPUS lists the GPUs of the step, as Slurm’s manual says, also where each task is bound to its own.',
    ({ field }, { text }) => field === 'SLURM_STEP_GPUS' && text.includes('--gpus-per-task'),
  ],
  [
    'A step holds no memory by its GPUs, or by CPUs that it overcommits, so sacct shows the memory of its job.',
    ({ subject, field }, { text }) =>
      field === 'Memory' && isStep(subject) && /--mem-per-gpu|srun -O .*--mem-per-cpu/.test(text),
  ],
  [
    'DerivedExitCode also counts the steps that end after the script.',
    ({ field, drvs }, { text }) =>
      field === 'DerivedExitCode' &&
      ((text.includes('linger left') && drvs === '1:0') || (text.includes('TimeLimit=1') && drvs === '0:15')),
  ],
  [
    'For srun outside a job, Slurm’s DerivedExitCode lacks the step in some runs. DRVS always has it.',
    ({ subject, field, slurm, drvs }, context) =>
      field === 'DerivedExitCode' &&
      slurm === '0:0' &&
      !context.slurm[`${subject}.batch`] &&
      drvs === context.slurm[`${subject}.0`]?.ExitCode,
  ],
  [
    'sbatch --wait fails for a job that was cancelled. On Slurm it succeeds, and the next stage runs without its input.',
    ({ subject, slurm, drvs }, context) =>
      subject === 'file submit.out' &&
      slurm === 'sbatch 0' &&
      drvs === 'sbatch 1' &&
      Object.entries(context.slurm).some(
        ([job, { State }]) => /^job A(_\d+)?$/.test(job) && State === 'CANCELLED',
      ),
  ],
  [
    'Slurm’s sacct has three words for no time limit.',
    ({ field, slurm, drvs }) =>
      field === 'Timelimit' && drvs === 'UNLIMITED' && /^(365-00:00:00|Partition_Limit)$/.test(slurm),
  ],
  [
    'Slurm keeps no record of an array’s element that was cancelled while it waited.',
    ({ subject, field }, { slurm, drvs }) =>
      field === 'exists' && /_\d+$/.test(subject) && !slurm[subject] && drvs[subject].State === 'CANCELLED',
  ],
];

export function differencesOf(slurm: Result, drvs: Result): Difference[] {
  return Object.keys({ ...slurm, ...drvs }).flatMap((subject) => {
    const [theirs, ours] = [slurm[subject], drvs[subject]];
    if (!theirs || !ours) return [{ subject, field: 'exists', slurm: `${!!theirs}`, drvs: `${!!ours}` }];
    return Object.keys({ ...theirs, ...ours })
      .filter((field) => theirs[field] !== ours[field])
      .map((field) => ({ subject, field, slurm: theirs[field], drvs: ours[field] }));
  });
}

export function unintendedDifferences(
  files: Record<string, string>,
  slurm: Result,
  drvs: Result,
): Difference[] {
  const context = { text: Object.values(files).join('\n'), slurm, drvs };
  return differencesOf(slurm, drvs).filter(
    (difference) => !INTENDED.some(([, applies]) => applies(difference, context)),
  );
}
