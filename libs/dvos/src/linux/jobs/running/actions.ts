/**
 * Builds what native/actions.c carries out in a task: a flat list of words, each action's name followed by its arguments.
 *
 *     out TEXT, err TEXT, exit CODE
 *     answer KIND PATH TEXT     adds a fact about a file to the command's invocation
 *     ask COUNT FIELD…          sends a further request; without fields, the invocation again
 *     set NAME=VALUE, unset NAME, cd PATH, umask MASK
 *     open STREAM r|a|t PATH    t truncates; merge sends standard error to standard output
 *     open STREAM kSUFFIX PATH  starts the file afresh, and keeps its content as .NAMESUFFIX beside it
 *     open STREAM tMS.SUFFIX PATH   the same for a file that was last written before that time; truncates any other
 *     append PATH HEX
 *     fork LABEL COUNT SKIP     a child carries out the next COUNT words, and goes on SKIP words later; the parent skips COUNT
 *     common                    the parent stops here, and waits for its children
 *     if-rank RANK COUNT        skips COUNT words in the other ranks of an MPI launcher, for a primary of release 0.5.0
 *     raw, kill-on-failure, wait SECONDS, signal NUMBER, signal-launcher NUMBER     concern the children
 *     on HOST IS_CONSOLE        the rest runs in that task of the job
 *     supervise                 a child carries out the rest, and its descendants end with it
 *     in-container COUNT ARGUMENT…   executes these and the last COUNT words of its own command line (native/container.c)
 *     serve, exec ARGUMENT…     do not return; exec fills an empty SLURM_TASK_PID
 */
export type Actions = string[];

/** Takes actions as its arguments. */
export const ACTIONS_PROGRAM = '/.drvs/bin/drvs-job';
/** Linux takes 128 KiB in one argument. */
const APPEND_BYTES = 32 * 1024;

export const ask = (...fields: (string | number)[]): Actions => [
  'ask',
  `${fields.length}`,
  ...fields.map(String),
];

/** An undefined value removes the variable. */
export const setAll = (variables: Readonly<Record<string, string | number | undefined>>): Actions =>
  Object.entries(variables).flatMap(([name, value]) =>
    value === undefined ? ['unset', name] : ['set', `${name}=${value}`],
  );

export function createFile(path: string, contents: Buffer): Actions {
  const actions: Actions = [];
  for (let offset = 0; offset < contents.length; offset += APPEND_BYTES)
    actions.push('append', path, contents.toString('hex', offset, offset + APPEND_BYTES));
  return actions;
}

export interface Child {
  /** Carried out by the parent. */
  readonly before?: Actions;
  /** Begins each line of its output. Null: it keeps the parent's streams, except that `srun` relays output to a pipe. */
  readonly label: string | null;
  readonly own: Actions;
}

/** Starts children that carry out their own actions, and then `common`. The parent carries out `after`. */
export function forkAll(children: readonly Child[], after: Actions, common: Actions): Actions {
  const pieces = [[...after, 'common']];
  let distance = pieces[0]!.length;
  for (const { before = [], label, own } of children.toReversed()) {
    pieces.unshift([...before, 'fork', label ?? '-', `${own.length}`, `${distance}`, ...own]);
    distance += pieces[0]!.length;
  }
  return [...pieces.flat(), ...common];
}
