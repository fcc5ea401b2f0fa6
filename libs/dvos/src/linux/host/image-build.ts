/**
 * Runs a build's commands on a writable copy of its base, each in a container like a task's. The build has the folder,
 * control groups and network of a slice under its own id, so whatever a crash leaves is removed as a slice's is.
 */
import { randomInt } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DrvsError, hostUidOf, msg, taskAddress } from '@drvs/contracts';
import { SYSTEM_PATH, startChild } from '../../host/images/child.js';
import { requireWithin, watched } from '../../host/images/disk-watch.js';
import { type ImageJob, type ImageRecipe, linesOf, printable } from '../../host/images/image-job.js';
import type { ImageStore } from '../../host/images/image-store.js';
import { RESOLV_CONF } from '../../host/network/slice-network.js';
import { program } from '../../host/programs.js';
import { makeFolder } from '../../supervisor/host/slice-folder.js';
import { MountPoints } from './mounts.js';
import { maxOpenFiles } from './node.js';
import { ociSpec } from './oci-spec.js';
import { writeReadable } from './public-files.js';
import type { SliceResources } from './slice-resources.js';

/** Ranges of host uids below those of the DRVMs and of host-users.ts. */
const UID_RANGES = 1_024;
const SLOT = 0;
const MAX_PROCESSES = 2_048;
/** Below the limit of an operation's log. */
const MAX_LOG_LINES = 4_500;

export async function build(
  recipe: ImageRecipe,
  job: ImageJob,
  store: ImageStore,
  slice: { create(): SliceResources; remove(): Promise<void> },
) {
  const number = -2 - randomInt(UID_RANGES);
  const copy = join(job.folder, 'build');
  const base = await store.unpack(recipe.base, copy, hostUidOf({ number }, 0), job.signal);
  const environment = merged(base, recipe.environment);
  const root = join(copy, 'root');
  try {
    const container = await BuildContainer.open(slice.create(), number, recipe, root, job);
    const env = merged([`PATH=${SYSTEM_PATH}`, 'HOME=/root'], environment);
    await watched(
      job.signal,
      () => requireWithin(root, job.maxBytes),
      async (signal) => {
        for (const [index, command] of recipe.commands.entries())
          await container.run(index + 1, command, env, signal);
      },
    );
  } finally {
    await slice.remove();
  }
  return { root, environment };
}

const merged = (...lists: string[][]): string[] => [
  ...new Map(lists.flat().map((variable) => [variable.split('=', 1)[0], variable])).values(),
];

class BuildContainer {
  #lines = 0;

  private constructor(
    private readonly slice: SliceResources,
    private readonly firstUid: number,
    private readonly root: string,
    private readonly memoryMiB: number,
    private readonly job: ImageJob,
  ) {}

  static async open(slice: SliceResources, number: number, recipe: ImageRecipe, copy: string, job: ImageJob) {
    const { folder, node } = slice;
    const firstUid = hostUidOf({ number }, 0);
    for (const path of [dirname(node.folder), node.folder, folder.path, folder.runc]) makeFolder(path, 0o711);
    for (const path of [folder.tasks, folder.mounts]) makeFolder(path, 0o710, 0, firstUid);
    const mounts = new MountPoints(folder.mounts);
    await mounts.mount('root', ['--bind', '-o', 'nosuid,nodev', copy]);
    writeReadable(
      join(folder.tasks, 'hosts'),
      `127.0.0.1 localhost\n::1 localhost\n${taskAddress(SLOT)} build\n`,
    );
    writeReadable(join(folder.tasks, 'resolv.conf'), RESOLV_CONF);
    const group = node.hierarchies.tree.group('drvms', job.id);
    group.create();
    group.set({ cpuMilli: recipe.cpuMilli });
    node.hierarchies.tree.group('drvms', job.id, 'network').create();
    const network = { outbound: recipe.outbound, publish: [] };
    await slice.network.open({ index: 0, peers: [], network, number, limits: { networkMbps: 0 } });
    return new BuildContainer(slice, firstUid, mounts.path('root'), recipe.memoryMiB, job);
  }

  /** Whatever the command leaves running is killed when it ends. @throws DrvsError unless it exits with 0 */
  async run(step: number, command: string, env: string[], signal: AbortSignal): Promise<void> {
    const { folder, node, network } = this.slice;
    const groupPath = ['drvms', this.job.id, `step-${step}`];
    const group = node.hierarchies.tree.group(...groupPath);
    group.create();
    group.set({ memoryMiB: this.memoryMiB, pids: MAX_PROCESSES });
    await this.#writeSpec(command, env, node.hierarchies.pathOf(...groupPath));
    await this.job.log(`$ ${printable(command)}`);
    const runc = [await program('runc'), '--root', folder.runc, 'run', '--keep', '--no-new-keyring'];
    const args = ['--pdeathsig', 'KILL', '--', ...runc, '--bundle', folder.tasks, `step-${step}`];
    const { process: child, done } = startChild('setpriv', args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      signal,
    });
    let last = '';
    for await (last of linesOf(child.stdout!.setEncoding('utf8'))) await this.#log(last);
    const failure = await done.catch((error: Error) => error);
    signal.throwIfAborted();
    if (failure) {
      const reason =
        group.usage().memoryKills > 0
          ? msg`it needs more than ${this.memoryMiB} MiB of memory (the setting images.buildMemoryMiB)`
          : msg`${failure.message.replace(/^setpriv ended with /, '')}${last && msg`, after: ${last}`}`;
      throw new DrvsError('InvalidInput', msg`command ${step} of the build failed: ${reason}`, {
        hint: 'Nothing was stored. Commands run in /bin/sh of the base, and have no network without --network-of.',
      });
    }
    await node.hierarchies.remove(...groupPath);
    await network.removeTask(SLOT);
  }

  async #writeSpec(command: string, env: string[], cgroupsPath: string): Promise<void> {
    const { folder, network } = this.slice;
    const spec = ociSpec({
      build: true,
      root: this.root,
      hostname: 'build',
      args: ['/bin/sh', '-c', `exec 2>&1; ${command}`],
      env,
      cwd: '/',
      firstUid: this.firstUid,
      cgroupsPath,
      memoryBytes: this.memoryMiB * 2 ** 20,
      binds: ['hosts', 'resolv.conf'].map((name) => ({
        source: join(folder.tasks, name),
        destination: `/etc/${name}`,
      })),
      networkHook: network.hook(SLOT, { isConnected: true }),
      maxOpenFiles: maxOpenFiles(),
    });
    // Between two checks of the size, one call could otherwise allocate the whole disk.
    spec.process.rlimits.push({ type: 'RLIMIT_FSIZE', soft: this.job.maxBytes, hard: this.job.maxBytes });
    await writeFile(join(folder.tasks, 'config.json'), JSON.stringify(spec), { mode: 0o600 });
  }

  async #log(line: string): Promise<void> {
    if (++this.#lines < MAX_LOG_LINES) await this.job.log(`| ${line}`);
    else if (this.#lines === MAX_LOG_LINES) await this.job.log(msg`| (further output is left out)`);
  }
}
