/** The file of `srun --multi-prog`. Each line has the numbers of some tasks, or `*` for the rest, and their command. */
import { parseIndexes } from '../jobs/commands/ranges.js';
import { JobError } from '../jobs/job-error.js';
import type { Invocation } from './invocation.js';
import { MAX_RANKS } from './step-request.js';

/** The first is Slurm's. The second bounds the primary's response, which repeats a command for each of its tasks. */
const MAX_FILE_LENGTH = 60_000;
const MAX_COMMANDS_LENGTH = 1_048_576;

export interface Programs {
  /** How many tasks the file names, unless it has a `*`. */
  readonly count: number | undefined;
  /** By rank. @throws JobError if the file does not fit that many */
  commandsOf(ranks: number): string[][];
}

/** @param args follow each command. @throws JobError */
export async function readPrograms(
  { read }: Pick<Invocation, 'read'>,
  [path = '', ...args]: readonly string[],
): Promise<Programs> {
  const text = (await read(path))?.toString();
  if (text === undefined) throw new JobError(`Could not open multi_prog config file ${path}`);
  const invalid = (cause: string): JobError => new JobError(`Configuration file ${path} invalid, ${cause}`);
  if (text.length > MAX_FILE_LENGTH) throw invalid('it is too large');
  const named = new Map<number, { command: string; offset: number }>();
  let rest: string | undefined;
  for (const line of text.split(/(?<!\\)\n/)) {
    if (/^(#|\s*$)/.test(line)) continue;
    const [, list = '', command] = /^\s*(\*|[\d,-]+)\s+(\S.*)/s.exec(line) ?? [];
    if (command === undefined) throw invalid(`"${line.slice(0, 60)}" needs task ids and a program`);
    if (rest !== undefined) throw invalid('the line with an asterisk must be last');
    if (list === '*') {
      rest = command;
      continue;
    }
    let offset = 0;
    for (const range of list.split(','))
      for (const rank of parseIndexes(range)?.reverse() ?? [MAX_RANKS]) {
        if (rank >= MAX_RANKS) throw invalid(`"${range.slice(0, 60)}" is no range of task ids`);
        if (named.has(rank)) throw invalid(`duplicate record for task ${rank}`);
        named.set(rank, { command, offset: offset++ });
      }
  }
  const count = Math.max(0, ...named.keys()) + 1;
  return {
    count: rest === undefined ? count : undefined,
    commandsOf(ranks) {
      if (count > ranks) throw invalid(`task id ${count - 1} is beyond the ${ranks} tasks of the step`);
      let length = ranks * args.join(' ').length;
      return Array.from({ length: ranks }, (_, rank) => {
        const { command, offset } = named.get(rank) ?? { command: rest, offset: rank };
        if (command === undefined) throw invalid(`no record for task id ${rank}`);
        length += command.length;
        if (length > MAX_COMMANDS_LENGTH) throw invalid('the commands of all tasks exceed 1 MiB');
        return [...wordsOf(command, rank, offset), ...args];
      });
    },
  };
}

/**
 * Slurm knows only single quotes and backslashes here, and a backslash that continues a line is part of a word, if only an empty one.
 * `%t` is the task's id, and `%o` its position in its line.
 */
const wordsOf = (command: string, rank: number, offset: number): string[] =>
  (command.match(/(?:'[^']*'?|\\.?|[^\s'\\])+/gs) ?? []).map((word) =>
    word.replace(
      /'([^']*)'?|\\(?:\n|(.?))|%([to])/g,
      (_, quoted?: string, escaped?: string, letter?: string) =>
        letter ? `${letter === 't' ? rank : offset}` : (quoted ?? escaped ?? ''),
    ),
  );
