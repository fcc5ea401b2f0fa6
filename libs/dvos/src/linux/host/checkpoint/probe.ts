/** An idle init in a container like a task's, which shows whether runc and CRIU work on this node. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Hierarchies } from '../../../host/cgroups/hierarchies.js';
import { program } from '../../../host/programs.js';
import { makeFolder } from '../../../supervisor/host/slice-folder.js';
import { type Bind, ociSpec } from '../oci-spec.js';
import { removeRuncState, runc, runcDumpOptions } from '../runc.js';
import { type Runtime, STEPS } from './checkpoint-folder.js';
import type { CheckpointStore } from './checkpoint-store.js';
import type { CriuEnvironment } from './criu-programs.js';

const MIB = 1_048_576;
/** Of its container, its checkpoint, its bundle and its control group. */
const NAME = 'probe';
/** On a busy node the probe may take longer than this, so only a silence of CRIU's logs ends it. */
const SILENCE_MS = 120_000;
const CHECK_MS = 5_000;

/** Where a probe runs: in a slice, or on a node that has none. */
export interface ProbeSite {
  /** The bundle is made in `path`, and `runc` holds runc's state. */
  readonly folder: { readonly path: string; readonly runc: string };
  readonly hierarchies: Hierarchies;
  /** The control group above the probe's. */
  readonly group: readonly string[];
  readonly store: CheckpointStore;
  /** The host uid of the container's root. */
  readonly firstUid: number;
  readonly poolFolder?: string;
  /** The sources of `/.drvs/bin`, and of `/home` if there is one. */
  binds(): Promise<readonly Bind[]>;
}

export async function runtimeOf(
  runcRoot: string,
  environment: CriuEnvironment,
  poolFolder?: string,
): Promise<Runtime> {
  return {
    // A restore briefly mounts a task's folders in the root that all tasks share, which would disturb another one.
    // Where the host's mounts are shared, as under systemd, CRIU cannot restore from private copies of them.
    runc: ['unshare', '--mount', '--propagation=slave', await program('runc'), '--root', runcRoot],
    dumpOptions: await runcDumpOptions(),
    environment,
    poolFolder,
  };
}

/** Starts the container, saves and restores it if there is a `criu`, and removes it. */
export async function runProbe(site: ProbeSite, criu?: CriuEnvironment): Promise<void> {
  const { folder, hierarchies, store } = site;
  const bundle = join(folder.path, NAME);
  const kill = (): void => {
    if (store.ids.includes(NAME)) for (const step of STEPS) store.folder(NAME).kill(step);
  };
  // Also what an agent that crashed during its probe has left.
  const clean = async (): Promise<void> => {
    kill();
    await store.remove(NAME);
    await hierarchies.remove(...site.group, NAME);
    await removeRuncState(folder.runc, NAME);
    rmSync(bundle, { recursive: true, force: true });
  };
  await clean();
  const beganAtMs = Date.now();
  const timer = setInterval(() => {
    const writtenAtMs = store.ids.includes(NAME) ? store.folder(NAME).writtenAtMs : 0;
    if (Date.now() - Math.max(beganAtMs, writtenAtMs) >= SILENCE_MS) kill();
  }, CHECK_MS);
  try {
    writeBundle(bundle, site, await site.binds());
    const files = { root: folder.runc, log: join(bundle, 'runc.log') };
    await runc(files, ['run', '--detach', '--no-new-keyring', '--bundle', bundle, NAME]);
    if (criu === undefined) return;
    const runtime = await runtimeOf(folder.runc, criu, site.poolFolder);
    const checkpoint = store.create(NAME, MIB);
    await checkpoint.dump(runtime, NAME, false);
    if (checkpoint.stoppedAtMs === 0) throw new Error('it is too old for the plugin that keeps waits going');
    await checkpoint.release('dump');
    await checkpoint.restore(runtime, NAME, { bundle, pidFile: join(bundle, 'init.pid') });
    await checkpoint.release('restore');
  } finally {
    clearInterval(timer);
    await clean();
  }
}

function writeBundle(bundle: string, site: ProbeSite, taskBinds: readonly Bind[]): void {
  const { firstUid, hierarchies, group } = site;
  const root = join(bundle, 'root');
  makeFolder(bundle, 0o711);
  makeFolder(root, 0o755, firstUid);
  // The init is not a copy, as /run may be mounted `noexec`.
  const binds = taskBinds.filter(({ destination }) => ['/.drvs/bin', '/home'].includes(destination));
  const config = ociSpec({
    root,
    hostname: NAME,
    args: ['/.drvs/bin/drvs-init'],
    env: [],
    // Only the task's user can open `/home`, which CRIU must cope with.
    cwd: site.poolFolder === undefined ? '/' : '/home',
    binds,
    firstUid,
    cgroupsPath: hierarchies.pathOf(...group, NAME),
    memoryBytes: 16 * MIB,
  });
  writeFileSync(join(bundle, 'config.json'), JSON.stringify(config));
}
