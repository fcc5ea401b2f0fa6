// What programs may rely on in a checkout, one line per promise. A later version must still have every line.
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { leavesOf } from '../../apps/cli/src/command-tree.js';

/** Variadic calls are listed up to this many arguments. */
const MAX_ARGUMENTS = 12;

const argumentCounts = (min, max) =>
  Array.from({ length: Math.min(max, MAX_ARGUMENTS) - min + 1 }, (_, index) => min + index);

async function commandLineOf(checkout) {
  const { buildProgram } = await import(join(checkout, 'apps/cli/src/program.ts'));
  const { Shell } = await import(join(checkout, 'apps/cli/src/shell.ts'));
  return buildProgram(new Shell({}));
}

function* commandsOf(command, path = 'drvs') {
  yield { command, path };
  for (const child of command.commands) {
    for (const name of [child.name(), ...child.aliases()]) yield* commandsOf(child, `${path} ${name}`);
  }
}

function* commandLinePromises(program) {
  for (const { command, path } of commandsOf(program)) {
    const args = command.registeredArguments;
    const max = args.at(-1)?.variadic ? Infinity : args.length;
    for (const count of argumentCounts(args.filter(({ required }) => required).length, max)) {
      yield `${path} with ${count} arguments`;
    }
    for (const [index, { argChoices = [] }] of args.entries()) {
      for (const choice of argChoices) yield `${path} argument ${index + 1}=${choice}`;
    }
    for (const { long, short, required, optional, argChoices = [] } of command.options) {
      for (const flag of [long, short].filter(Boolean)) {
        if (!required) yield `${path} ${flag}`;
        if (required || optional) yield `${path} ${flag}=VALUE`;
        for (const choice of argChoices) yield `${path} ${flag}=${choice}`;
      }
    }
  }
}

/** The flags that commands require. Of these lines, a later version must have no more. */
function* mandatoryFlags(program) {
  for (const { command, path } of commandsOf(program))
    for (const { long, mandatory } of command.options) if (mandatory) yield `${path} ${long}`;
}

/** The imports that a guest module may use, and the programs that it finds in a DRVM. */
const guestPromises = (checkout, imports) => [
  ...imports.map(({ module, name, parameters, results }) => `${module}.${name}(${parameters}): ${results}`),
  ...globSync('*.wasm', { cwd: join(checkout, 'libs/dvos/dist/guest') }),
  ...readFileSync(join(checkout, 'libs/dvos/dist/guest/userland.names'), 'utf8').split(/\s+/),
];

/** Each export of `@drvs/client`, its public members, and the numbers of arguments that they take. */
function* clientPromises(checkout) {
  const { compilerOptions } = JSON.parse(readFileSync(join(checkout, 'tsconfig.json'), 'utf8'));
  const { options } = ts.convertCompilerOptionsFromJson(compilerOptions, checkout);
  const entries = Object.entries(compilerOptions.paths)
    .filter(([name]) => name.startsWith('@drvs/client'))
    .map(([name, [file]]) => [name, join(checkout, file)]);
  const program = ts.createProgram(
    entries.map(([, file]) => file),
    { ...options, pathsBasePath: checkout },
  );
  const checker = program.getTypeChecker();
  const isPublic = ({ name, declarations }) =>
    !/^(#|__)/.test(name) &&
    (declarations ?? []).every(
      (node) =>
        !node.getSourceFile().fileName.includes('/node_modules/') &&
        !(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier),
    );

  function* uses(name, type) {
    yield name;
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      const max = ts.signatureHasRestParameter(signature) ? Infinity : signature.parameters.length;
      for (const count of argumentCounts(signature.minArgumentCount, max))
        yield `${name} with ${count} arguments`;
    }
  }

  for (const [library, file] of entries) {
    for (const exported of checker.getExportsOfModule(
      checker.getSymbolAtLocation(program.getSourceFile(file)),
    )) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      const meanings = [
        ...(symbol.flags & ts.SymbolFlags.Value ? [['value', checker.getTypeOfSymbol(symbol)]] : []),
        ...(symbol.flags & ts.SymbolFlags.Type ? [['type', checker.getDeclaredTypeOfSymbol(symbol)]] : []),
      ];
      for (const [meaning, type] of meanings) {
        const name = `${library} ${meaning} ${exported.name}`;
        yield* uses(name, type);
        for (const member of type.getProperties().filter(isPublic)) {
          yield* uses(`${name}.${member.name}`, checker.getTypeOfSymbol(member));
        }
      }
    }
  }
}

export async function interfacesOf(checkout) {
  const program = await commandLineOf(checkout);
  const { KNOWN_IMPORTS } = await import(join(checkout, 'libs/webassembly/dist/loader/imports.js'));
  const parts = {
    commands: leavesOf(program).map(({ path }) => path),
    commandLine: commandLinePromises(program),
    mandatoryFlags: mandatoryFlags(program),
    guest: guestPromises(checkout, KNOWN_IMPORTS),
    client: clientPromises(checkout),
  };
  return Object.fromEntries(Object.entries(parts).map(([name, lines]) => [name, [...new Set(lines)].sort()]));
}
