/** Loading and registering all commands takes longer than most of them run, so those that scripts call in loops load alone. */
import type { Command } from 'commander';
import { addExamples } from './examples.js';
import { rootProgram } from './root-program.js';
import type { Shell } from './shell.js';

type Register = (program: Command, shell: Shell) => void;

const processCommands = async () => (await import('./commands/process.js')).registerProcess;

export const LOADED_ALONE = new Map<string, () => Promise<Register>>([
  ['ps', processCommands],
  ['kill', processCommands],
  ['logs', processCommands],
  ['migrate', processCommands],
  ['run', async () => (await import('./commands/run.js')).registerRun],
  ['cp', async () => (await import('./commands/copy.js')).registerCopy],
]);

/** A program that has at least the command which the first word names. */
export async function loadProgram(shell: Shell, firstWord = ''): Promise<Command> {
  const register = await LOADED_ALONE.get(firstWord)?.();
  if (!register) return (await import('./program.js')).buildProgram(shell);
  const program = rootProgram(shell);
  register(program, shell);
  addExamples(program);
  return program;
}
