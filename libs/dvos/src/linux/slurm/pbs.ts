/** Translates the `#PBS` directives of a script into `sbatch`'s options. */
import { Options } from './options.js';

const RENAMED: Record<string, string> = {
  N: 'job-name',
  o: 'output',
  e: 'error',
  q: 'partition',
  A: 'account',
  P: 'account',
  t: 'array',
  J: 'array',
  M: 'mail-user',
  d: 'chdir',
};
const MAIL_TYPES: Record<string, string> = { a: 'FAIL', b: 'BEGIN', e: 'END', n: 'NONE' };
const WITHOUT_VALUE = 'VhIXz';

/** @param ignored gets the directives that have no counterpart */
export function pbsOptions(words: readonly string[], ignored: string[]): Options {
  const options: Options = new Map();
  for (const rest = words.toReversed(); rest.length > 0;) {
    const word = rest.pop()!;
    const [, letter = '', joined] = /^-(\w)(.*)$/s.exec(word) ?? [];
    const value = letter === '' || WITHOUT_VALUE.includes(letter) ? '' : joined || (rest.pop() ?? '');
    if (Object.hasOwn(RENAMED, letter)) options.set(RENAMED[letter]!, value);
    else if (letter === 'l')
      ignored.push(
        ...value
          .split(',')
          .filter((each) => !readResource(each, options))
          .map((each) => `-l ${each}`),
      );
    else if (letter === 'm')
      options.set('mail-type', [...value].map((type) => MAIL_TYPES[type] ?? 'NONE').join(','));
    else if (letter === 'h') options.set('hold', '');
    else if (letter === 'r') options.set(value === 'n' ? 'no-requeue' : 'requeue', '');
    else if (letter === 'v') options.set('export', `ALL,${value}`);
    else if (letter === 'W' && value.startsWith('depend='))
      options.set('dependency', value.slice('depend='.length));
    // Both streams go to one file, and all variables are passed on, anyway.
    else if (letter !== 'j' && letter !== 'V') ignored.push(`${word}${joined || !value ? '' : ` ${value}`}`);
  }
  return options;
}

/** @returns false if it has no counterpart */
function readResource(text: string, options: Options): boolean {
  const [name = '', value = ''] = text.split(/=(.*)/s);
  const [count = '', ...properties] = value.split(':');
  const set = (option: string, to: string): boolean => Boolean(options.set(option, to));
  // Unlike Slurm's, a bare number counts seconds.
  if (name === 'walltime') return set('time', /^\d+$/.test(value) ? `0:${value}` : value);
  if (name === 'mem' || name === 'pmem') return set(name === 'mem' ? 'mem' : 'mem-per-cpu', value);
  if (name === 'file') return set('tmp', value);
  if (name === 'ncpus') return set('cpus-per-task', value);
  if (name === 'procs') return set('ntasks', value);
  if (name === 'ppn' || name === 'mpiprocs') return set('ntasks-per-node', value);
  if (name === 'gpus' || name === 'ngpus') return set('gpus-per-node', value);
  if (!['nodes', 'select'].includes(name) || !/^\d+$/.test(count)) return false;
  const isKnown = properties.map((property) => readResource(property, options)).every(Boolean);
  const [cpus, ranks] = ['cpus-per-task', 'ntasks-per-node'].map((option) => Number(options.get(option)));
  // `ncpus` counts for a whole chunk.
  if (name === 'select' && cpus && ranks) set('cpus-per-task', String(Math.ceil(cpus / ranks)));
  return set('nodes', count) && isKnown;
}
