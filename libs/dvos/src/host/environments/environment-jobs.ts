/** Serves EnvironmentMethods: it solves the packages, installs exactly that solution, and publishes the folder. */
import { existsSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  DrvsError,
  type EnvironmentFacts,
  type EnvironmentMethods,
  environmentPrefix,
  msg,
  type RpcContext,
} from '@drvs/contracts';
import { Deadline, KeyedQueue } from '@drvs/drvmm-core/async';
import { reasonOf } from '@drvs/drvmm-core/host';
import type { z } from 'zod';
import type { Hierarchies } from '../cgroups/hierarchies.js';
import { removeFolder } from '../images/child.js';
import { requireFreeDisk, watched } from '../images/disk-watch.js';
import { linesOf, printable } from '../images/image-job.js';
import type { Pool } from '../pool/pool.js';
import { micromamba } from '../programs.js';
import { EnvironmentStore } from './environment-store.js';
import {
  activationCommand,
  createCommand,
  readSolution,
  readVariables,
  Unsolvable,
  unreachable,
} from './micromamba.js';
import { type Sandbox, startInSandbox } from './sandbox.js';

type Installation = z.output<(typeof EnvironmentMethods)['environment.install']['params']>;
type Log = (line: string) => Promise<void>;

const MAX_PROCESSES = 2_048;
const MAX_LOG_LINES = 3_000;
const MAX_OUTPUT_CHARACTERS = 16 * 2 ** 20;
/** Measuring reads every folder of the draft. */
const MEASURE_EVERY_MS = 20_000;

export class EnvironmentJobs {
  /** By version. */
  readonly #queue = new KeyedQueue();

  /** @param folder for downloads, on the node's own disk */
  constructor(
    private readonly folder: string,
    private readonly pool: Pool,
    private readonly hierarchies: Hierarchies,
  ) {}

  install(installation: Installation, context: RpcContext): Promise<EnvironmentFacts> {
    const { version, timeoutMs, memoryMiB, cpuMilli } = installation;
    return this.#queue.run(version, async () => {
      const [store, installer] = [await this.#store(), requireInstaller()];
      const timeout = AbortSignal.timeout(timeoutMs);
      const group = this.hierarchies.tree.group(groupOf(version));
      const work = join(this.folder, version);
      try {
        await this.#cleanUp(version);
        await mkdir(work, { recursive: true, mode: 0o700 });
        group.create();
        group.set({ cpuMilli, memoryMiB, pids: MAX_PROCESSES });
        const sandbox = { version, work, draft: await store.begin(version), installer, group };
        const signal = AbortSignal.any([context.signal, timeout]);
        return await install(installation, sandbox, store, limitedLog(context), signal);
      } catch (error) {
        if (timeout.aborted) throw tookTooLong(timeoutMs);
        throw group.usage().memoryKills > 0 ? lacksMemory(memoryMiB) : error;
      } finally {
        await this.hierarchies.remove(groupOf(version));
        await store.discardDraft(version);
        // Deleting the downloads takes a quarter of a build, so nobody waits for it. `sweep` repeats it after a failure.
        this.#queue.run(version, () => removeFolder(work)).catch(() => undefined);
      }
    });
  }

  async isInstalled(version: string): Promise<boolean> {
    return (await this.#store()).has(version);
  }

  delete(version: string): Promise<void> {
    return this.#queue.run(version, async () => (await this.#store()).delete(version));
  }

  /** Removes the downloads that a former agent has left. */
  async sweep(): Promise<void> {
    for (const version of existsSync(this.folder) ? await readdir(this.folder) : [])
      if (!this.#queue.has(version)) await this.#queue.run(version, () => this.#cleanUp(version));
  }

  async #cleanUp(version: string): Promise<void> {
    await this.hierarchies.remove(groupOf(version));
    await removeFolder(join(this.folder, version));
  }

  async #store(): Promise<EnvironmentStore> {
    return new EnvironmentStore(await this.pool.applicationsFolder());
  }
}

const groupOf = (version: string): string => `environment-${version}`;

async function install(
  { version, packages: asked, maxBytes }: Installation,
  sandbox: Sandbox,
  store: EnvironmentStore,
  log: Log,
  outer: AbortSignal,
): Promise<EnvironmentFacts> {
  const within = (bytes: number): number => {
    if (bytes <= maxBytes) return bytes;
    throw new DrvsError('PayloadTooLarge', 'the environment is too large', { details: { maxBytes } });
  };
  let nextMeasure = new Deadline(MEASURE_EVERY_MS);
  const check = async (): Promise<void> => {
    await requireFreeDisk(sandbox.work);
    if (!nextMeasure.hasPassed) return;
    within(await store.draftBytes(version));
    nextMeasure = new Deadline(MEASURE_EVERY_MS);
  };
  const found = await watched(outer, check, async (signal) => {
    await log(`$ micromamba create ${printable(asked.join(' '))}`);
    const { packages, downloadBytes } = await solve(sandbox, asked, log, signal);
    await log(`| ${packages.length} packages, ${Math.ceil(within(downloadBytes) / 2 ** 20)} MiB to download`);
    const { process: child, done } = startInSandbox(
      sandbox,
      createCommand(version, packages, '--always-copy'),
      signal,
    );
    for await (const line of linesOf(child.stdout!.setEncoding('utf8')))
      if (/^(Linking|Transaction (starting|finished))/.test(line)) await log(`| ${line}`);
    await done.catch((error: unknown) => Promise.reject(unreachable(printable(reasonOf(error)))));
    const variables = readVariables(await outputOf(sandbox, activationCommand(version), signal));
    await outputOf(sandbox, ['chmod', '-R', 'a+rX,go-w,ug-s', environmentPrefix(version)], signal);
    return { packages, variables };
  });
  const sizeBytes = within(await store.draftBytes(version));
  outer.throwIfAborted();
  await store.publish(version);
  return { ...found, sizeBytes };
}

async function solve(
  sandbox: Sandbox,
  packages: readonly string[],
  log: Log,
  signal: AbortSignal,
): Promise<ReturnType<typeof readSolution>> {
  const command = createCommand(sandbox.version, packages, '--dry-run', '--json');
  const { output, failure } = await run(sandbox, command, signal);
  try {
    return readSolution(output, failure);
  } catch (error) {
    if (error instanceof Unsolvable) for (const line of error.report) await log(`| ${printable(line)}`);
    throw error;
  }
}

async function run(
  sandbox: Sandbox,
  command: readonly string[],
  signal: AbortSignal,
): Promise<{ output: string; failure?: string }> {
  const { process: child, done } = startInSandbox(sandbox, command, signal);
  let output = '';
  for await (const text of child.stdout!.setEncoding('utf8'))
    if (output.length < MAX_OUTPUT_CHARACTERS) output += text;
  const failure = await done.catch((error: Error) => error.message);
  signal.throwIfAborted();
  return { output, failure: failure ?? undefined };
}

async function outputOf(sandbox: Sandbox, command: readonly string[], signal: AbortSignal): Promise<string> {
  const { output, failure } = await run(sandbox, command, signal);
  if (failure === undefined) return output;
  throw new DrvsError('StateConflict', msg`the installed packages cannot be set up: ${printable(failure)}`, {
    hint: 'Nothing was changed. Remove the package that the message names.',
  });
}

function limitedLog(context: RpcContext): Log {
  let lines = 0;
  return async (line) => {
    if (++lines <= MAX_LOG_LINES) await context.chunk({ line });
  };
}

function requireInstaller(): string {
  const installer = micromamba();
  if (installer !== undefined) return installer;
  throw new DrvsError('StateConflict', 'the node has no micromamba, which builds environments', {
    hint: "Ask an administrator to install it in the PATH of the nodes' agents.",
  });
}

const tookTooLong = (timeoutMs: number): DrvsError =>
  new DrvsError('Timeout', msg`the environment was not ready within ${timeoutMs / 60_000} min`, {
    hint: 'Remove some packages, or ask a supra-administrator to raise the setting images.timeoutMinutes.',
  });

const lacksMemory = (memoryMiB: number): DrvsError =>
  new DrvsError('InsufficientResources', msg`the build needs more than ${memoryMiB} MiB of memory`, {
    hint: 'Ask a supra-administrator to raise the setting images.buildMemoryMiB.',
  });
