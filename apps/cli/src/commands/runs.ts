import { buffer } from 'node:stream/consumers';
import type { RunView } from '@drvs/contracts';
import { type Command, InvalidArgumentError } from 'commander';
import { noteEnding, sinkOf } from '../attach/output-sink.js';
import { Failure } from '../failure.js';
import { formatInstant, formatMs } from '../quantities.js';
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
      shell.table(await shell.api.list('/drvms/{drvm}/runs', { drvm, max: limit }), COLUMNS, 'no runs');
    });

  program
    .command('output')
    .description('print the saved output of a run, also while its DRVM is stopped')
    .argument('<drvm>')
    .argument('[run]', 'the number from `drvs runs` (default: the newest)', parseCount)
    .action(async (drvm: string, given: number | undefined) => {
      const { api } = shell;
      const run = given ?? (await api.list('/drvms/{drvm}/runs', { drvm, max: 1 }))[0]?.number;
      if (run === undefined)
        throw new Failure('NotFound', `${drvm} has no runs`, { hint: 'Start a program with `drvs run`.' });
      const bytes = await buffer(await api.open('get', '/drvms/{drvm}/runs/{run}/output', { drvm, run }));
      const view = await api.get('/drvms/{drvm}/runs/{run}', { drvm, run });
      if (shell.isJson) shell.result({ ...view, output: bytes.toString() }, () => '');
      else await sinkOf(shell).write('stdout', bytes);
      if (view.state !== 'exited' && !shell.isJson) shell.note(`drvs: run ${run} ${UNFINISHED[view.state]}`);
      if (view.state === 'exited' && !shell.isJson)
        noteEnding(shell, view.pid, { ...view, exitCode: view.exitCode ?? 0 });
      if (view.keptBytes < view.outputBytes) {
        throw new Failure(
          'OutputLost',
          `only ${view.keptBytes} of ${view.outputBytes} bytes of output are kept`,
          {
            hint: 'The history keeps the last 1 MiB of a run, and 16 MiB for a DRVM. For more, have the program write a file.',
            details: { lost: view.outputBytes - view.keptBytes },
          },
        );
      }
    });
}

const UNFINISHED = {
  running: 'is still running',
  suspended: 'is suspended with its DRVM',
  stopped: 'was cut off when the DRVM was stopped',
  lost: 'was cut off by a failure; its last output may be missing',
};

const COLUMNS: Readonly<Record<string, (run: RunView) => string>> = {
  RUN: ({ number }) => String(number),
  PID: ({ pid }) => String(pid),
  USER: ({ startedBy }) => startedBy,
  STARTED: ({ startedAt }) => formatInstant(startedAt),
  DURATION: ({ durationMs }) => (durationMs === null ? '-' : formatMs(durationMs)),
  RESULT: ({ state, signal, exitCode, reason }) => {
    if (state !== 'exited') return state;
    return `${signal ?? `exit ${exitCode}`}${reason?.startsWith('out of memory') ? ' (out of memory)' : ''}`;
  },
  COMMAND: ({ command }) => command,
};
