#!/usr/bin/env node
import './node-version.js';
import { preventExitDeadlock } from '@drvs/drvmm-core/host';
import { execute } from './execute.js';
import { Shell } from './shell.js';

const EXIT_BROKEN_PIPE = 141;

// Windows would look for `notepad` or `tar` in the current directory first, which may hold a download.
if (process.platform === 'win32') process.env.NoDefaultCurrentDirectoryInExePath = '1';

preventExitDeadlock();
const shell = new Shell();
// The reader of a pipe may leave when it has seen enough (`| head`): then nothing is reported.
for (const stream of [shell.stdout, shell.stderr]) {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(EXIT_BROKEN_PIPE);
    throw error;
  });
}
shell.interrupts.install();

// Not awaited here: modules that a command loads later may need some of this file's, and would wait for its end.
void run();

async function run(): Promise<never> {
  const exitCode = await execute(shell, process.argv.slice(2));
  // To a socket, which is what a program gives that reads the result, it is written after this.
  await Promise.all(
    [shell.stdout, shell.stderr].map((stream) => new Promise((written) => stream.write('', written))),
  );
  process.exit(exitCode);
}
