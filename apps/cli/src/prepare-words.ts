import type { Command } from 'commander';

/** The words as the parser is to see them: what follows the program of `run` or `console` is that program's own. */
export function prepareWords(program: Command, words: readonly string[]): string[] {
  const at = words.findIndex((word) => !word.startsWith('-'));
  const name = words[at];
  if (name === 'batch' && words[at + 1] === 'submit') {
    const batch = program.commands.find((command) => command.name() === name);
    return [...words.slice(0, at + 1), ...prepared(batch, words.slice(at + 1))];
  }
  return name === 'run' || name === 'console' ? prepared(program, words) : [...words];
}

function prepared(program: Command | undefined, words: readonly string[]): string[] {
  const at = words.findIndex((word) => !word.startsWith('-'));
  const run = program?.commands.find((command) => command.name() === words[at]);
  const takesValue = (word: string): boolean =>
    run?.options.some(({ long, short, required }) => required && (long === word || short === word)) ?? false;
  return [...words.slice(0, at + 1), ...separateProgram(words.slice(at + 1), takesValue)];
}

/**
 * `run` takes its options before the program only: what comes after it is the program's. Puts `--` before the program,
 * so that the parser leaves the rest alone.
 * @param takesValue says whether an option is followed by its value
 */
export function separateProgram(words: readonly string[], takesValue: (option: string) => boolean): string[] {
  let operands = 0;
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!;
    if (word === '--') return [...words];
    if (word.startsWith('-') && word !== '-') {
      if (!word.includes('=') && takesValue(word)) at++;
      continue;
    }
    operands++;
    if (operands === 2) return [...words.slice(0, at), '--', ...words.slice(at)];
  }
  return [...words];
}
