import { CommanderError } from 'commander';
import { commandRequest } from './api/client.js';
import { bodyOf, EXIT_USAGE, Exit, exitCodeOf, type FailureBody } from './failure.js';
import { loadProgram } from './load-program.js';
import { prepareWords } from './prepare-words.js';
import type { Shell } from './shell.js';

/** Runs one command line, and prints its error if it fails. @returns the exit code */
export async function execute(shell: Shell, words: string[]): Promise<number> {
  const program = await loadProgram(shell, words[0]);
  try {
    await program.parseAsync(prepareWords(program, words), { from: 'user' });
    return 0;
  } catch (error) {
    return report(shell, words, error);
  }
}

function report(shell: Shell, words: string[], error: unknown): number {
  if (error instanceof Exit) return error.exitCode;
  if (error instanceof CommanderError) {
    // Help and version have been printed; help without a command is wrong usage.
    if (error.code === 'commander.helpDisplayed' || error.code === 'commander.version') return 0;
    if (error.code === 'commander.help') return words.includes('help') ? 0 : EXIT_USAGE;
    const [message = '', ...rest] = error.message.replace(/^error: /, '').split('\n');
    print(shell, words, {
      code: 'WrongUsage',
      message,
      hint: rest.join(' ').trim() || '`drvs help` shows the commands.',
    });
    return EXIT_USAGE;
  }
  const body = bodyOf(error);
  const isLogged = commandRequest.hasResponse && body.code !== 'WrongUsage';
  print(shell, words, isLogged ? { ...body, requestId: commandRequest.id } : body);
  if (shell.env.DRVS_DEBUG && error instanceof Error) shell.note(String(error.stack));
  return exitCodeOf(error);
}

function print(shell: Shell, words: string[], body: FailureBody): void {
  const end = words.indexOf('--');
  if (shell.isJson || words.slice(0, end < 0 ? undefined : end).includes('--json')) {
    shell.note(JSON.stringify(body));
    return;
  }
  shell.note(`error: ${body.message} (${body.code}${body.field ? `, ${body.field}` : ''})`);
  if (body.hint) shell.note(`hint:  ${body.hint}`);
  if (body.requestId) shell.note(`request: ${body.requestId}`);
}
