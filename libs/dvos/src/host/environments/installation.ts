/** One installation: it solves the packages, installs exactly that solution, adds those of pip, and publishes the folder. */
import {
  DrvsError,
  type EnvironmentFacts,
  type EnvironmentMethods,
  environmentPrefix,
  isOfPip,
  type Localizable,
  msg,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { reasonOf } from '@drvs/drvmm-core/host';
import type { z } from 'zod';
import { requireFreeDisk, watched } from '../images/disk-watch.js';
import { linesOf, printable } from '../images/image-job.js';
import { COMPILE_BYTECODE } from './bytecode.js';
import type { EnvironmentStore } from './environment-store.js';
import {
  activationCommand,
  createCommand,
  lockOf,
  readSolution,
  readVariables,
  Unsolvable,
  unreachable,
} from './micromamba.js';
import {
  addedPackages,
  freezeCommand,
  installCommands,
  listCommand,
  packageIn,
  pipFailure,
  probeIndexCommand,
} from './pip.js';
import { type Sandbox, startInSandbox } from './sandbox.js';

export type Installation = z.output<(typeof EnvironmentMethods)['environment.install']['params']>;

export interface Progress {
  log(line: Localizable): Promise<void>;
  /** The package that pip works on. */
  current?: string;
}

interface Work {
  installation: Installation;
  sandbox: Sandbox;
  store: EnvironmentStore;
  progress: Progress;
  signal: AbortSignal;
}

const MAX_OUTPUT_CHARACTERS = 16 * 2 ** 20;
/** pip's last lines name the cause of its failure. */
const KEPT_LINES = 300;
/** Measuring reads every folder of the draft. */
const MEASURE_EVERY_MS = 20_000;
/** An installer writes less than the smallest reserve of a pool in this time. */
const SPARE_EVERY_MS = 250;

export async function install(
  installation: Installation,
  sandbox: Sandbox,
  store: EnvironmentStore,
  progress: Progress,
  outer: AbortSignal,
): Promise<EnvironmentFacts> {
  const { version } = installation;
  let nextMeasure = new Deadline(MEASURE_EVERY_MS);
  const check = async (): Promise<void> => {
    await requireFreeDisk(sandbox.work);
    if (!nextMeasure.hasPassed) return;
    withinLimit(installation, await store.draftBytes(version));
    nextMeasure = new Deadline(MEASURE_EVERY_MS);
  };
  const build = async (signal: AbortSignal): Promise<Omit<EnvironmentFacts, 'sizeBytes'>> => {
    const work = { installation, sandbox, store, progress, signal };
    const prefix = environmentPrefix(version);
    const ofConda = await installWithMicromamba(work);
    const { failure } = await run(work, [`${prefix}/bin/python`, '-I', '-c', COMPILE_BYTECODE]);
    if (failure) await progress.log(msg`| Python will start slowly, without bytecode: ${printable(failure)}`);
    const packages = lockOf([...ofConda, ...(await installWithPip(work))]);
    const activated = await outputOf(work, activationCommand(version, installation.variables));
    const variables = readVariables(activated);
    await outputOf(work, ['chmod', '-R', 'a+rX,go-w,ug-s', prefix]);
    return { packages, variables };
  };
  // Watched apart, as a measurement of the draft can take long.
  const requireSpare = (): Promise<void> => store.requireSpare();
  const found = await watched(outer, requireSpare, (signal) => watched(signal, check, build), SPARE_EVERY_MS);
  await requireSpare();
  const sizeBytes = withinLimit(installation, await store.draftBytes(version));
  outer.throwIfAborted();
  await store.publish(version);
  return { ...found, sizeBytes };
}

function withinLimit({ maxBytes }: Installation, bytes: number): number {
  if (bytes <= maxBytes) return bytes;
  throw new DrvsError('PayloadTooLarge', 'the environment is too large', { details: { maxBytes } });
}

async function installWithMicromamba(work: Work): Promise<string[]> {
  const { installation, sandbox, progress, signal } = work;
  const asked = installation.packages.filter((spec) => !isOfPip(spec));
  const platform = Object.entries(installation.platform).map((pair) => pair.join(' '));
  await progress.log(`$ micromamba create ${printable(asked.join(' '))}`);
  if (platform.length > 0) await progress.log(msg`| solved for ${platform.join(', ')}`);
  const { packages, downloadBytes } = await solve(work, asked);
  const mib = Math.ceil(withinLimit(installation, downloadBytes) / 2 ** 20);
  await progress.log(msg`| ${packages.length} packages, ${mib} MiB to download`);
  await work.store.requireSpare(downloadBytes);
  const command = createCommand(installation, packages, '--always-copy', '--no-pyc');
  const { process: child, done } = startInSandbox(sandbox, command, signal);
  for await (const line of linesOf(child.stdout!.setEncoding('utf8')))
    if (/^(Linking|Transaction (starting|finished))/.test(line)) await progress.log(`| ${line}`);
  await done.catch((error: unknown) => Promise.reject(unreachable(printable(reasonOf(error)))));
  return packages;
}

async function solve(work: Work, packages: readonly string[]): Promise<ReturnType<typeof readSolution>> {
  const { installation, sandbox, progress } = work;
  const command = createCommand(installation, packages, '--dry-run', '--json');
  const { output, failure } = await sandbox.network.discoverSources(() => run(work, command));
  try {
    return readSolution(output, installation, failure);
  } catch (error) {
    if (error instanceof Unsolvable)
      for (const line of error.report) await progress.log(`| ${printable(line)}`);
    throw error;
  }
}

async function installWithPip(work: Work): Promise<string[]> {
  const { installation, sandbox, progress } = work;
  const { version, pipOptions } = installation;
  const asked = installation.packages.filter(isOfPip);
  if (asked.length === 0) return [];
  await progress.log(`$ pip install ${printable([...pipOptions, ...asked].join(' '))}`);
  // Its failure does not matter: a site's index need not have that package.
  await sandbox.network.discoverSources(() => run(work, probeIndexCommand(version)));
  const before = await outputOf(work, listCommand(version));
  for (const command of installCommands(installation, asked)) await runPip(work, command);
  const frozen = asked.some((spec) => spec.includes('://'))
    ? await outputOf(work, freezeCommand(version))
    : '';
  return addedPackages(before, await outputOf(work, listCommand(version)), frozen, installation);
}

async function runPip({ sandbox, progress, signal }: Work, command: readonly string[]): Promise<void> {
  const { process: child, done } = startInSandbox(sandbox, command, signal);
  const last: string[] = [];
  for await (const line of linesOf(child.stdout!.setEncoding('utf8'))) {
    if (line.startsWith('Requirement already satisfied')) continue;
    progress.current = packageIn(line) ?? progress.current;
    if (last.push(line) > KEPT_LINES) last.shift();
    await progress.log(`| ${line}`);
  }
  await done.catch(() => Promise.reject(signal.aborted ? signal.reason : pipFailure(last, progress.current)));
  progress.current = undefined;
}

async function run(
  { sandbox, signal }: Work,
  command: readonly string[],
): Promise<{ output: string; failure?: string }> {
  const { process: child, done } = startInSandbox(sandbox, command, signal);
  let output = '';
  for await (const text of child.stdout!.setEncoding('utf8'))
    if (output.length < MAX_OUTPUT_CHARACTERS) output += text;
  const failure = await done.catch((error: Error) => error.message);
  signal.throwIfAborted();
  return { output, failure: failure ?? undefined };
}

async function outputOf(work: Work, command: readonly string[]): Promise<string> {
  const { output, failure } = await run(work, command);
  if (failure === undefined) return output;
  throw new DrvsError('StateConflict', msg`the installed packages cannot be set up: ${printable(failure)}`, {
    hint: 'Nothing was changed. Remove the package that the message names.',
  });
}
