import { dirname, join } from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Stack } from '../support/stack.js';

/**
 * Runs a command of `checkout` against a stack, in this process: starting a process costs far more than most commands.
 * It changes the working directory meanwhile, so only one may run at a time. The libraries are always the current ones.
 * @returns its standard output
 */
export async function runInProcess(checkout: string, stack: Stack, words: string[]): Promise<string> {
  const [{ buildProgram }, { prepareWords }, { Shell }] = await Promise.all(
    ['program', 'prepare-words', 'shell'].map((name) => import(join(checkout, `apps/cli/src/${name}.ts`))),
  );
  const [home, before] = [dirname(stack.data), process.cwd()];
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const [output, notes] = [text(stdout), text(stderr)];
  const program = buildProgram(new Shell({ HOME: home }, new PassThrough().end(), stdout, stderr));
  process.chdir(home);
  try {
    await program.parseAsync(prepareWords(program, words), { from: 'user' });
  } catch (error) {
    stderr.end();
    if (error.exitCode !== 0)
      throw new Error(`drvs ${words.join(' ')}: ${error.message}\n${await notes}`, { cause: error });
  } finally {
    process.chdir(before);
  }
  stdout.end();
  return output;
}
