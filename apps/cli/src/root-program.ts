import { readFileSync } from 'node:fs';
import { parseDurationSeconds } from '@drvs/input';
import { Command } from 'commander';
import type { Shell } from './shell.js';

const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  version: string;
};

/** The global options, without any command. */
export function rootProgram(shell: Shell): Command {
  const program = new Command('drvs')
    .description(
      'Run jobs, notebooks and courses on a cluster, in virtual machines (DRVMs) that can span its nodes.',
    )
    .version(version)
    .option(
      '--json',
      'print the result as one JSON value on standard output, and errors as JSON on standard error',
    )
    .option(
      '--deadline <duration>',
      'roll back the operation if it has not finished within this time, such as 10m',
      parseDurationSeconds,
    )
    .configureHelp({ showGlobalOptions: true })
    // Errors are printed in one place, in main.
    .configureOutput({ outputError: () => undefined })
    .exitOverride()
    .showSuggestionAfterError();
  program.hook('preAction', () => {
    const { json, deadline } = program.opts<{ json?: boolean; deadline?: number }>();
    shell.isJson = json === true;
    shell.deadlineSeconds = deadline ?? null;
  });
  return program;
}
