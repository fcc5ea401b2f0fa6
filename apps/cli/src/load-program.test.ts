import { expect, test } from '@jest/globals';
import type { Command } from 'commander';
import { LOADED_ALONE, loadProgram } from './load-program.js';
import { Shell } from './shell.js';

function helpOf(program: Command, name: string): string {
  let help = '';
  const writeOut = (text: string) => {
    help += text;
  };
  program.commands
    .find((command) => command.name() === name)!
    .configureOutput({ writeOut })
    .outputHelp();
  return help;
}

test.each([...LOADED_ALONE.keys()])('`%s` loaded alone is the same as among all commands', async (name) => {
  const [alone, all] = [await loadProgram(new Shell({}), name), await loadProgram(new Shell({}))];
  expect(alone.commands.length).toBeLessThan(all.commands.length);
  expect(helpOf(alone, name)).toBe(helpOf(all, name));
  expect(helpOf(alone, name)).toContain(`drvs ${name}`);
});
