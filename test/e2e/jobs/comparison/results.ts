// Writes cases to a folder, and reads what a run has left there. Job ids, host names and GPU numbers become positions.
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseHosts } from '../../../../libs/dvos/src/linux/jobs/commands/ranges.js';
import { CASES_FOLDER, type Case } from './generate.js';

/** By subject, such as `job A.0`, `file old.out` or `step1 of A, task 0`, and then by field. */
export type Result = Record<string, Record<string, string>>;

const PROGRAMS = join(import.meta.dirname, '../../../slurm/comparison');
/** As in run.sh, after the folder and the two ids. */
const ACCOUNTING = 'JobName State ExitCode DerivedExitCode AllocCPUS NNodes NTasks AllocTRES Timelimit'.split(
  ' ',
);
const COMPARED_VARIABLE = /^(SLURM|SRUN_|SBATCH_|CUDA_|(GIVEN|OTHER|EXTRA|PWD|TMPDIR|ENVIRONMENT)$)/;
const JOB_ID_VARIABLE = /^SLURM_(ARRAY_)?JOB_?ID$/;
const HOST_VARIABLE = /NODELIST$|^SLURMD_NODENAME$/;
const GPU_VARIABLE = /^CUDA_VISIBLE_DEVICES$|^SLURM_(JOB|STEP)_GPUS$/;
/** Each system sets these, to values of its own. */
const OWN_VALUE = /_(PID|UID|GID|USER|HOST|IPADDR|TIME|PORTS?)$|CLUSTER_NAME$/;
/** Each system words its own messages. Bash reports a killed command with its pid. */
const MESSAGE = /^(\d+: )?(srun|sbatch|salloc|slurmstepd[\w-]*|drvs-job): |: line \d+: +\d+ /;

export function writeCases(folder: string, cases: readonly Case[]): void {
  cpSync(PROGRAMS, folder, { recursive: true });
  // A job that takes a whole node would wait for a slow one, and hold up the queue.
  const order = cases.toSorted((a, b) => Number(a.isSlow) - Number(b.isSlow));
  writeFileSync(`${folder}/order`, order.map(({ number }) => `${number}\n`).join(''));
  for (const { number, files } of cases) {
    mkdirSync(`${folder}/${number}/sub/sub`, { recursive: true });
    symlinkSync('../task.sh', `${folder}/${number}/task`);
    for (const [name, text] of Object.entries(files)) writeFileSync(`${folder}/${number}/${name}`, text);
    writeFileSync(`${folder}/${number}/sub/input`, 'below\n');
  }
}

const linesOf = (path: string): string[] => readFileSync(path, 'utf8').split('\n').filter(Boolean);

export function readResults(folder: string, cases: readonly Case[]): Result[] {
  let workDir = '';
  const rows = Map.groupBy(
    linesOf(`${folder}/jobs`).map((line) => line.split('|')),
    // A step follows its job, and has no directory of its own.
    ([own]) => {
      workDir = own || workDir;
      return relative(CASES_FOLDER, workDir).split('/')[0];
    },
  );
  const waiting = linesOf(`${folder}/waiting`);
  return cases.map((each) =>
    readResult(`${folder}/${each.number}`, each, rows.get(`${each.number}`) ?? [], waiting),
  );
}

function readResult(folder: string, { files }: Case, rows: string[][], waiting: string[]): Result {
  const submissions = [...new Set(rows.map(([, id]) => Number.parseInt(id, 10)))].sort((a, b) => a - b);
  /** A is the first submission of the case. */
  const named = (id: string) =>
    id.replace(/^\d+/, (number) => 'ABCDEF'[submissions.indexOf(Number(number))] ?? number);
  const ofRaw = (raw: string) => named(rows.find((row) => row[2] === raw)?.[1] ?? raw);
  const result: Result = {};
  for (const [, id, , ...values] of rows) {
    const { AllocTRES, ...fields } = Object.fromEntries(
      ACCOUNTING.map((name, column) => [name, values[column]]),
    );
    // The elements of an array that never started have one row, or a row each.
    const elements = /^(\d+_)\[(.*?)(%\d+)?\]$/.exec(id);
    // Slurm's common row can still name an element that has run, and has a row of its own.
    const ids = elements
      ? parseHosts(`${elements[1]}[${elements[2]}]`).filter((each) => !rows.some((row) => row[1] === each))
      : [id];
    for (const each of ids)
      result[`job ${named(each)}`] = {
        ...fields,
        State: waiting.includes(each) ? 'PENDING' : fields.State.split(' ')[0],
        Memory: /mem=(\w+)/.exec(AllocTRES)?.[1] ?? '',
      };
  }
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)));
  for (const path of paths.filter((each) => !/(^|\/)\./.test(each))) {
    if (files[path] === readFileSync(`${folder}/${path}`, 'utf8') || path === 'sub/input') continue;
    const name = path.replace(/(?<=\bj|slurm-)\d+/, named).replace(/(?<=\br)\d+/, ofRaw);
    // The tasks of a step write in any order.
    const lines = linesOf(`${folder}/${path}`).filter((line) => !MESSAGE.test(line));
    result[`file ${name}`] = { lines: lines.sort().join(' | ') };
  }
  const probes = paths.filter((path) => path.startsWith('.probe ')).map((path) => readProbe(folder, path));
  for (const probe of probes) {
    const { label, job, run, rank, variables } = probe;
    const hosts = parseHosts(variables.SLURM_JOB_NODELIST ?? '');
    const neighbours = probes.filter(
      (other) =>
        other.job === job &&
        other.run === run &&
        other.variables.SLURMD_NODENAME === variables.SLURMD_NODENAME,
    );
    const gpus = [
      ...new Set(neighbours.flatMap((other) => other.variables.CUDA_VISIBLE_DEVICES?.match(/\d+/g) ?? [])),
    ].sort();
    const comparable = (name: string, value: string): string => {
      if (JOB_ID_VARIABLE.test(name)) return name.includes('ARRAY') ? named(value) : ofRaw(value);
      if (name === 'SLURM_JOB_DEPENDENCY') return value.replace(/\d+/g, named);
      if (HOST_VARIABLE.test(name))
        return parseHosts(value)
          .map((host) => hosts.indexOf(host))
          .join();
      if (name === 'CUDA_VISIBLE_DEVICES') return value.replace(/\d+/g, (gpu) => `${gpus.indexOf(gpu)}`);
      if (GPU_VARIABLE.test(name)) return value.replace(/\d+/g, 'GPU');
      return OWN_VALUE.test(name) ? 'set' : value;
    };
    result[`${label} of ${ofRaw(job)}, run ${run}, task ${rank}`] = Object.fromEntries(
      Object.entries(variables).map(([name, value]) => [name, comparable(name, value)]),
    );
  }
  return result;
}

function readProbe(folder: string, path: string) {
  const [, label, job, run, rank] = path.split(' ');
  const [umask, ...lines] = linesOf(`${folder}/${path}`);
  const pairs = lines.map((line) => line.split(/=(.*)/, 2)).filter(([name]) => COMPARED_VARIABLE.test(name));
  return { label, job, run, rank, variables: { umask, ...Object.fromEntries(pairs.sort()) } };
}
