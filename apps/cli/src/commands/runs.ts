import type { RunView } from '@drvs/contracts';
import { type Command, InvalidArgumentError } from 'commander';
import { noteEnding, sinkOf } from '../attach/output-sink.js';
import { Failure } from '../failure.js';
import { type Columns } from '../output/table.js';
import { formatBytes, formatInstant, formatMs } from '../quantities.js';
import type { Shell } from '../shell.js';

export function parseCount(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new InvalidArgumentError('It is not a positive whole number.');
  return Number(text);
}

export function registerRuns(program: Command, shell: Shell): void {
  program
    .command('runs')
    .description('list the programs that were started in a DRVM, newest first, also while it is stopped')
    .argument('<drvm>')
    .option('-n, --limit <count>', 'list at most this many', parseCount, 20)
    .action(async (drvm: string, { limit }: { limit: number }) => {
      shell.table(await shell.api.list('/drvms/{drvm}/runs', { drvm, max: limit }), 'no runs', COLUMNS);
    });

  program
    .command('output')
    .description('print the saved output of a run, also while its DRVM is stopped')
    .argument('<drvm>')
    .argument('[run]', 'the number from `drvs runs` (default: the newest)', parseCount)
    .option('--all', 'include the output of lost runs that a restart or a resume has replaced')
    .option('--delete', 'delete the output instead, to free disk space')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(
      async (
        drvm: string,
        given: number | undefined,
        options: { all?: boolean; delete?: boolean; yes?: boolean },
      ) => {
        const { api } = shell;
        const run = given ?? (await api.list('/drvms/{drvm}/runs', { drvm, max: 1 }))[0]?.number;
        if (run === undefined)
          throw new Failure('NotFound', `${drvm} has no runs`, { hint: 'Start a program with `drvs run`.' });
        if (!options.delete) return printOutput(shell, drvm, run, options.all);
        await shell.confirm(`Delete the output of run ${run} of ${drvm}?`, options.yes);
        await api.delete('/drvms/{drvm}/runs/{run}/output', { drvm, run });
        const view = await api.get('/drvms/{drvm}/runs/{run}', { drvm, run });
        shell.result(view, () => `the output of run ${run} is deleted\n`);
      },
    );
}

async function printOutput(shell: Shell, drvm: string, run: number, all?: boolean): Promise<void> {
  const pieces: Buffer[] = [];
  const sink = sinkOf(shell);
  let received = 0;
  for await (const piece of await shell.api.open('get', '/drvms/{drvm}/runs/{run}/output', {
    drvm,
    run,
    query: { all },
  })) {
    received += piece.length;
    if (shell.isJson) pieces.push(piece);
    else await sink.write('stdout', piece);
  }
  const view = await shell.api.get('/drvms/{drvm}/runs/{run}', { drvm, run });
  if (shell.isJson) shell.result({ ...view, output: Buffer.concat(pieces).toString() }, () => '');
  else if (view.state !== 'exited') shell.note(`drvs: run ${run} ${UNFINISHED[view.state]}`);
  else
    noteEnding(shell, view.pid, { reason: view.reason, signal: view.signal, exitCode: view.exitCode ?? 0 });
  const omitted = all ? 0 : view.supersededBytes;
  if (omitted > 0)
    shell.note(`drvs: ${omitted} bytes that a lost run has printed are left out; --all includes them`);
  // A run that goes on has printed more since.
  const lost =
    view.state === 'running'
      ? view.lostBytes
      : Math.max(view.lostBytes, view.outputBytes - omitted - received);
  if (!lost) return;
  throw new Failure(
    'OutputLost',
    `only ${view.outputBytes - lost} of ${view.outputBytes} bytes of output are kept`,
    {
      hint: 'A linux or vm DRVM keeps all output of a detached run until it is deleted. Of any other run, the history keeps the last 1 MiB.',
      details: { lost },
    },
  );
}

const UNFINISHED = {
  running: 'is still running',
  suspended: 'is suspended with its DRVM',
  stopped: 'was cut off when the DRVM was stopped',
  lost: 'was cut off by a failure; its last output may be missing',
};

const COLUMNS: Columns<RunView> = {
  RUN: 'number',
  PID: 'pid',
  USER: 'startedBy',
  STARTED: ({ startedAt }) => formatInstant(startedAt),
  DURATION: ({ durationMs }) => (durationMs === null ? '-' : formatMs(durationMs)),
  RESULT: ({ state, signal, exitCode, cause }) => {
    if (state !== 'exited') return state;
    return `${signal ?? `exit ${exitCode}`}${cause === 'out-of-memory' ? ' (out of memory)' : ''}`;
  },
  OUTPUT: ({ outputBytes, lostBytes }) => formatBytes(outputBytes - lostBytes),
  COMMAND: 'command',
};
