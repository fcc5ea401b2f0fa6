import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import type { Command } from 'commander';
import { defaultOf } from './command-tree.js';
import { buildProgram } from './program.js';
import { Shell } from './shell.js';

const ROOT = join(import.meta.dirname, '../../..');
const SOURCES = [
  '{apps,libs}/*/src/**/*.{ts,tsx,json}',
  'scripts/*.mjs',
  'prisma/**/*.sql',
  'docs/**/*.md',
  'README.md',
  'drvs',
  'docker-compose.yml',
];
/** Run by the script `./drvs` itself. */
const OF_THE_SCRIPT = ['test'];
/** What follows their operands belongs to the guest program, or to sbatch. */
const RUN_A_PROGRAM = ['run', 'console', 'submit', 'again'];
/** Sentences in which `drvs` is a noun, and a line of /proc/mounts. */
const PROSE = /^(command|could|from|works|rw) /;
const OTHER_PROGRAM = /\b(useradd|adduser|clang|cloud-init|pg_restore|prisma|restic) [^`]*/g;
const program = buildProgram(new Shell({}));
const files = globSync(SOURCES, { cwd: ROOT })
  .filter((path) => !/\.test\.|\/gen\//.test(path))
  .map((path) => ({ path, text: readFileSync(join(ROOT, path), 'utf8') }));

/** Each `drvs …` up to the end of its quotation, sentence or table column. */
const commandsIn = (text: string) =>
  [
    ...text
      .replaceAll(/\$\{DRVS\}/g, 'drvs')
      .replaceAll(/\$\{[^{}`]*\}/g, 'VALUE')
      .matchAll(
        /(?:(?<![\w/@.=-])|\.\/)drvs ((?:[a-z]|--).*?)(?= {2}|[`'"\\;)#]|<\/|[.,:](?: |$)| [|&>(]|$)/gm,
      ),
  ].map(([, line]) => line);

function faultsOf(words: string[], command: Command = program): string[] {
  const faults: string[] = [];
  let operands = 0;
  for (let at = 0; at < words.length && words[at] !== '--'; at++) {
    const word = words[at].replaceAll(/^\[|[\].…]+$/g, '');
    if (/^--?[a-z]/.test(word)) {
      const options = [command, defaultOf(command), command.parent, program].flatMap(
        (each) => each?.options ?? [],
      );
      for (const flag of word.split('=')[0].split('|')) {
        const option = options.find(({ long, short }) => flag === long || flag === short);
        if (!option && flag !== '--help') faults.push(`no option ${flag}`);
        if (option?.required && !word.includes('=')) at++;
      }
    } else if (command.commands.length > 0 && operands === 0) {
      const rest = words.slice(at + 1);
      const ofChildren = word.split('|').flatMap((name) => {
        const child = command.commands.find((each) => [each.name(), ...each.aliases()].includes(name));
        if (child) return faultsOf(rest, child);
        const unnamed = command.commands.find((each) => each.name() === command._defaultCommandName);
        if (unnamed?.registeredArguments.length) return faultsOf([name, ...rest], unnamed);
        const isKnown = name === 'help' || (command === program && OF_THE_SCRIPT.includes(name));
        return isKnown || !/^[a-z]/.test(name) || command.registeredArguments.length > 0
          ? []
          : [`no command ${name}`];
      });
      return [...faults, ...ofChildren];
    } else if (++operands === 2 && RUN_A_PROGRAM.includes(command.name())) break;
  }
  return faults;
}

const check = (text: string) =>
  commandsIn(text)
    .filter((line) => !PROSE.test(line))
    .flatMap((line) => faultsOf(line.split(' ')).map((fault) => `drvs ${line}: ${fault}`));

test('an unknown command, subcommand or flag is found', () => {
  expect(
    check(
      'Use `drvs nodez`, ./drvs node purge, or `drvs node remove N [--hard]`; see `drvs node list --json`.',
    ),
  ).toEqual([
    'drvs nodez: no command nodez',
    'drvs node purge: no command purge',
    'drvs node remove N [--hard]: no option --hard',
  ]);
});

test('every drvs command and flag that a hint, a message or a document names exists', () => {
  expect(files.flatMap(({ text }) => commandsIn(text)).length).toBeGreaterThan(500);
  expect(files.flatMap(({ path, text }) => check(text).map((fault) => `${path}: ${fault}`))).toEqual([]);
});

test('a flag that a hint of the API or the command line names by itself exists', () => {
  const flagsOf = (command: Command) => [
    ...command.options.map(({ long }) => long),
    ...command.commands.flatMap(flagsOf),
  ];
  const known = new Set([...flagsOf(program), '--help']);
  const unknown = files
    .filter(({ path }) => /^(apps\/(api|cli)|libs\/(policy|contracts))\//.test(path))
    .flatMap(({ path, text }) =>
      (
        text
          .match(/hint:\s.*/g)
          ?.map((hint) => hint.replaceAll(OTHER_PROGRAM, ''))
          .join(' ')
          .match(/ --[a-z][a-z-]*/g) ?? []
      )
        .filter((flag) => !known.has(flag.trim()))
        .map((flag) => path + flag),
    );
  expect(unknown).toEqual([]);
});
