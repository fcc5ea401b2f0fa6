/** Serves EnvironmentMethods, and holds each installation to its limits. */
import { existsSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, type EnvironmentFacts, msg, type RpcContext, textFields } from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import type { Hierarchies } from '../cgroups/hierarchies.js';
import { removeFolder } from '../images/child.js';
import type { Pool } from '../pool/pool.js';
import { micromamba } from '../programs.js';
import { BuildNetwork } from './build-network.js';
import { EnvironmentStore } from './environment-store.js';
import { type Installation, install, type Progress } from './installation.js';
import { platformVariables } from './micromamba.js';
import { indexVariables } from './pip.js';

const MAX_PROCESSES = 2_048;
const MAX_LOG_LINES = 3_000;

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
    const { version, timeoutMs, memoryMiB, cpuMilli, platform, pipIndex, sourceHosts } = installation;
    return this.#queue.run(version, async () => {
      const [store, installer] = [await this.#store(), requireInstaller()];
      const timeout = AbortSignal.timeout(timeoutMs);
      const group = this.hierarchies.tree.group(groupOf(version));
      const work = join(this.folder, version);
      const progress: Progress = { log: limitedLog(context) };
      using network = await BuildNetwork.open(
        pipIndex === undefined ? sourceHosts : [...sourceHosts, new URL(pipIndex).host],
        process.env,
      );
      try {
        await this.#cleanUp(version);
        await mkdir(work, { recursive: true, mode: 0o700 });
        group.create();
        group.set({ cpuMilli, memoryMiB, pids: MAX_PROCESSES });
        const variables = { ...platformVariables(platform), ...indexVariables(pipIndex) };
        const sandbox = {
          version,
          work,
          draft: await store.begin(version),
          installer,
          group,
          network,
          variables,
        };
        const signal = AbortSignal.any([context.signal, timeout]);
        const facts = await install(installation, sandbox, store, progress, signal);
        for (const host of network.refused)
          await progress.log(msg`| ${host} is no allowed source, and was not reached`);
        return facts;
      } catch (error) {
        if (timeout.aborted) throw tookTooLong(timeoutMs, progress.current);
        if (group.usage().memoryKills > 0) throw lacksMemory(memoryMiB);
        throw network.refused.size > 0 ? lacksSources(network.refused, DrvsError.from(error)) : error;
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

function limitedLog(context: RpcContext): Progress['log'] {
  let lines = 0;
  return async (line) => {
    if (++lines <= MAX_LOG_LINES) await context.chunk(textFields('line', line));
  };
}

function requireInstaller(): string {
  const installer = micromamba();
  if (installer !== undefined) return installer;
  throw new DrvsError('StateConflict', 'the node has no micromamba, which builds environments', {
    hint: "Ask an administrator to install it in the PATH of the nodes' agents.",
  });
}

const tookTooLong = (timeoutMs: number, current?: string): DrvsError =>
  new DrvsError(
    'Timeout',
    current
      ? msg`the environment was not ready within ${timeoutMs / 60_000} min; pip was at ${current}`
      : msg`the environment was not ready within ${timeoutMs / 60_000} min`,
    {
      hint: 'Remove some packages, or ask a supra-administrator to raise the setting images.timeoutMinutes.',
    },
  );

const lacksMemory = (memoryMiB: number): DrvsError =>
  new DrvsError('InsufficientResources', msg`the build needs more than ${memoryMiB} MiB of memory`, {
    hint: 'Ask a supra-administrator to raise the setting images.buildMemoryMiB.',
  });

const lacksSources = (hosts: ReadonlySet<string>, cause: DrvsError): DrvsError =>
  new DrvsError(
    cause.code,
    msg`the build was not allowed to reach ${[...hosts].join(', ')}, and failed: ${cause.texts.message}`,
    {
      hint: msg`Nothing was changed. A supra-administrator allows hosts in the setting environments.sourceHosts.`,
    },
  );
