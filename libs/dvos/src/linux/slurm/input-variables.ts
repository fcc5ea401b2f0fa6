/** The environment variables that stand for options of Slurm's commands, such as SBATCH_TIMELIMIT. */
import { MEMORY_OPTIONS } from './job-request.js';
import { type OptionReader, type Options, optionsOf } from './options.js';

const OF_ALLOCATION = `account= partition= qos= constraint= reservation= gres= gpus= gpus-per-node= gpus-per-task= cpus-per-gpu= exclusive? signal=
  mem-per-cpu= mem-per-gpu= mem|mem-per-node= time|timelimit=`;

/** The prefix, and options as `OptionReader` takes them. The last spelling of each ends the name of its variable. */
const VARIABLES = {
  sbatch: [
    'SBATCH',
    `${OF_ALLOCATION} job-name= output= error= input= export= open-mode= array|array-inx= distribution= requeue no-requeue wait
    ignore-pbs container=`,
  ],
  salloc: ['SALLOC', `${OF_ALLOCATION} container= immediate?`],
  /** In a job, variables of these names describe that job. */
  srunOutsideJob: [
    'SLURM',
    `${OF_ALLOCATION} job-name= dependency= ntasks|nprocs= ntasks= ntasks-per-node= nodes|nnodes= nodes|job-num-nodes=`,
  ],
  srun: [
    'SLURM',
    `label|labelio exact export|export-env= overcommit unbuffered|unbufferedio time|timelimit= open-mode= input|stdinmode=
    output|stdoutmode= error|stderrmode= chdir|remote-cwd= chdir|working-dir= prolog= epilog= task-prolog= task-epilog= immediate?`,
  ],
  srunOwn: ['SRUN', 'cpus-per-task= export|export-env= container='],
  squeue: [
    'SQUEUE',
    'account= array name|names= Format|format2= licenses= partition= qos= sort= states= user|users=',
  ],
  sinfo: ['SINFO', 'format= partition= sort='],
  scancel: ['SCANCEL', 'account= batch full interactive name= partition= qos= states|state= user= wckey='],
} as const;

const RIVALS = [
  MEMORY_OPTIONS,
  ['requeue', 'no-requeue'],
  ['me', 'user'],
  ['format', 'Format', 'long', 'start', 'summarize', 'list-reasons'],
];

/** An option of the layer also replaces those that it excludes. */
export function override(options: Options, layer: Options): Options {
  const rivals = RIVALS.filter((names) => names.some((name) => layer.has(name))).flat();
  return new Map([...[...options].filter(([name]) => !rivals.includes(name)), ...layer]);
}

/** @throws JobError if a variable stands for an option that the reader refuses */
export function optionsOfVariables(
  reader: OptionReader,
  env: Readonly<Record<string, string>>,
  ...sets: (keyof typeof VARIABLES)[]
): Options {
  const words = sets.flatMap((set) => {
    const [prefix, options] = VARIABLES[set];
    return optionsOf(options).flatMap(({ name, spellings, value: takes }) => {
      const value = env[`${prefix}_${spellings.at(-1)!.toUpperCase().replaceAll('-', '_')}`];
      if (value === undefined || (takes === 'required' && value === '')) return [];
      if (takes === 'required') return `--${name}=${value}`;
      return /^(0|no|false)$/i.test(value) ? [] : `--${name}`;
    });
  });
  return reader.read(words).options;
}

/** Reads a command line, whose options override the variables. @throws JobError */
export function readWithVariables(
  reader: OptionReader,
  { args, env }: { args: readonly string[]; env: Readonly<Record<string, string>> },
  ...sets: (keyof typeof VARIABLES)[]
): { options: Options; operands: string[] } {
  const { options, operands } = reader.read(args);
  return { options: override(optionsOfVariables(reader, env, ...sets), options), operands };
}
