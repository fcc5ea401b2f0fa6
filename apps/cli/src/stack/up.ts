/**
 * `drvs up`: checks first and changes nothing until it is known that it can work; then builds (in a checkout), prepares the database,
 * leaves the supervisor behind and waits until every part is healthy.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { availableParallelism, totalmem } from 'node:os';
import { dirname } from 'node:path';
import { Deadline } from '@drvs/drvmm-core/async';
import { takeLock } from '@drvs/drvmm-core/host';
import { writeDurablyAsync } from '@drvs/drvmm-core/storage';
import { ApiClient } from '../api/client.js';
import { writeConfig } from '../config-file.js';
import { EXIT_INTERRUPTED, Exit, Failure, usage } from '../failure.js';
import type { Progress } from '../output/progress.js';
import type { Shell } from '../shell.js';
import { ensureRestic } from './backup-programs.js';
import {
  assertWhole,
  DATA_FORMAT,
  type DataFolder,
  dataFolder,
  makeFolders,
  readStack,
  type StackFile,
  writeStack,
} from './data-folder.js';
import { DEMO_DRVM, DEMO_TENANT, keepDemo, makeDemo } from './demo.js';
import { stopStack } from './down.js';
import { changedExposure, type Exposure, publicUrlOf } from './exposure.js';
import { makeLocalPool } from './local-pool.js';
import { spawnLogged, tail } from './log-file.js';
import { adminToken, readBootstrap, STACK_MARK, setAdminToken, urlOf } from './parts.js';
import { freePort, holderOf, portNear, whyNotFree } from './ports.js';
import { clusterFolder, findPostmaster, initialise, isInitialised, preparePostgres } from './postgres.js';
import { endProcess, isAlive, type ProcessIdentity } from './process-identity.js';
import { assertInstalled, assertLinux, DRVS, isCheckout, programs } from './repository.js';
import { restoreControlPlane } from './restore.js';
import { isSupervised, liveProcessOf, type RunFile, readRunFile } from './run-file.js';
import { MAX_NODES, shareOf } from './shares.js';
import { type StackStatus, statusOf } from './status.js';

export interface UpOptions extends Exposure {
  nodes?: number;
  port?: number;
  data: string;
  /** Default: as at the last start, and true at the first. */
  demo?: boolean;
  portal: boolean;
  /** A backup repository to take the control plane from, and which of its backups. */
  restore?: string;
  backup?: string;
}

export interface UpResult extends StackStatus {
  user: string | null;
  /** Only when it is shown for the first time. */
  password: string | null;
  /** Whether it ran before. */
  wasRunning: boolean;
  /** For other machines, or with TLS. */
  publicUrl: string | null;
  data: string;
}

const DEFAULT_PORT = 3000;
const DEFAULT_NODES = 3;
/** Every part has its own limits; this is for all of them together. */
const HEALTHY_WITHIN_MS = 240_000;
const SUPERVISOR_WITHIN_MS = 15_000;
const OTHER_UP_POLL_MS = 300;
/** Longer, and `up` says which DRVMs are not back: they may need more than time. */
const DRVMS_WITHIN_MS = 60_000;
const DRVMS_POLL_MS = 250;

export async function up(shell: Shell, root: string, options: UpOptions): Promise<UpResult> {
  assertLinux();
  const folder = dataFolder(options.data);
  if (options.backup !== undefined && options.restore === undefined)
    throw usage('--backup requires --restore');
  const lock = await waitForLock(shell, folder);
  try {
    return await upLocked(shell, root, folder, options);
  } finally {
    await lock.release();
  }
}

/** Two `up` at a time on one folder: the second waits for the first, and finds it running. */
async function waitForLock(shell: Shell, folder: DataFolder) {
  for (let isFirst = true; ; isFirst = false) {
    const lock = await takeLock('up', folder.root);
    if (lock) return lock;
    if (isFirst) shell.note(`another \`drvs up\` is starting ${folder.root}; waiting for it`);
    await new Promise((resolve) => setTimeout(resolve, OTHER_UP_POLL_MS));
  }
}

async function upLocked(
  shell: Shell,
  root: string,
  folder: DataFolder,
  options: UpOptions,
): Promise<UpResult> {
  const run = readRunFile(folder);
  if (isSupervised(run) && run.state !== 'stopping') {
    if (run.state === 'failed') await stopStack(root, folder, (text) => shell.note(text));
    else return joinRunning(shell, folder, run, options);
  }
  if (isSupervised(run) && run.state === 'stopping') {
    shell.note('the stack is stopping; waiting for it');
    await stopStack(root, folder, () => undefined);
  }

  if (!isCheckout(root)) assertInstalled(root, options.portal, shell.env.DRVS_BASE_PATH ?? '');
  const found = await readStack(folder);
  const isDatabaseGone = found?.database.kind === 'embedded' && !existsSync(found.database.folder);
  if (found && !(isDatabaseGone && options.restore !== undefined)) await assertWhole(folder, found);
  await assertSetting(folder, found, options, shell.env.DATABASE_URL || null);
  const port = options.port ?? found?.port ?? DEFAULT_PORT;
  await assertPortFree(port, found, run);
  const planned = found ?? (await newStack(folder, options, port, Boolean(shell.env.DATABASE_URL)));
  const exposure = changedExposure(planned.exposure, options);

  // From here on something is changed.
  await makeFolders(folder);
  let stack = await settle({ ...planned, wantsDemo: options.demo ?? planned.wantsDemo }, port, exposure, run);
  await writeStack(folder, stack);
  await makeLocalPool(folder);
  if (isCheckout(root)) await build(shell, root, options);
  if (stack.database.kind === 'embedded') {
    const { database } = stack;
    const program = await preparePostgres(database.folder, (text) => shell.note(text));
    const wanted = isInitialised(database.folder)
      ? database.folder
      : await clusterFolder(folder.postgres, program.user);
    if (wanted !== database.folder) {
      stack = { ...stack, database: { ...database, folder: wanted } };
      await writeStack(folder, stack);
    }
    if (!isInitialised(wanted)) {
      shell.note('creating the PostgreSQL cluster');
      await initialise(program, wanted, folder.databasePasswordFile);
    }
  }
  await ensureRestic(shell.env, (text) => shell.note(text));
  if (options.restore !== undefined) stack = await restoreStack(shell, root, stack, options.restore, options);
  else if (shell.env.DRVS_TOKEN && stack.database.kind === 'external')
    await setAdminToken(folder, shell.env.DRVS_TOKEN);

  using _ = shell.interrupts.take((_signal, count) => {
    if (count > 1) shell.exit(EXIT_INTERRUPTED);
    shell.note('\ninterrupted: stopping what was started');
    void stopStack(root, folder, (text) => shell.note(text)).finally(() => shell.exit(EXIT_INTERRUPTED));
  });
  const supervisor = await startSupervisor(root, folder, options);
  await waitUntilHealthy(shell, root, folder, supervisor);
  return finish(shell, root, folder, stack, options);
}

/** @returns the stack, with the nodes of the backup unless it has nodes with data already */
async function restoreStack(
  shell: Shell,
  root: string,
  stack: StackFile,
  repository: string,
  options: UpOptions,
): Promise<StackFile> {
  const folder = dataFolder(options.data);
  const postgres = stack.database.kind === 'embedded' ? await preparePostgres(stack.database.folder) : null;
  shell.note(`restoring the control plane from ${repository}`);
  const settings = { root, folder, stack, postgres, hasPortal: false, env: shell.env };
  const { backup, createdAt, nodes: names } = await restoreControlPlane(settings, repository, options.backup);
  shell.note(
    `restored the backup ${backup} of ${createdAt}; for the files of DRVMs, run \`drvs backup restore --lost\`, then \`drvs recovery confirm\`, until which nobody can sign in`,
  );
  const count = Math.min(
    MAX_NODES,
    Math.max(0, ...names.map((name) => Number(/^node(\d+)$/.exec(name)?.[1] ?? 0))),
  );
  const keepsNodes =
    count === 0 ||
    options.nodes !== undefined ||
    stack.nodes.some(({ name }) => existsSync(folder.node(name)));
  const { nodes } = keepsNodes
    ? stack
    : await newStack(folder, { ...options, nodes: count }, stack.port, false);
  // As if it had been made: a restored cluster gets no new demonstration.
  const restored = {
    ...stack,
    nodes,
    demo: stack.wantsDemo !== false ? { drvm: DEMO_DRVM, tenant: DEMO_TENANT } : stack.demo,
  };
  await writeStack(folder, restored);
  return restored;
}

async function joinRunning(
  shell: Shell,
  folder: DataFolder,
  run: RunFile,
  options: UpOptions,
): Promise<UpResult> {
  const found = await readStack(folder);
  if (options.restore !== undefined) {
    throw new Failure('StateConflict', `DRVS is running in ${folder.root}; nothing was restored`, {
      hint: 'Restore into a new data folder: --data DIR.',
    });
  }
  if (options.port !== undefined && found !== null && options.port !== found.port) {
    throw new Failure('StateConflict', `DRVS is already running at ${run.url}`, {
      hint: `To move it to port ${options.port}: ${DRVS} down, then ${DRVS} up --port ${options.port}.`,
    });
  }
  if (found && isChanged(found.exposure, changedExposure(found.exposure, options))) {
    throw new Failure('StateConflict', `DRVS is already running at ${run.url}`, {
      hint: `To change its address or TLS: ${DRVS} down, then this command again.`,
    });
  }
  if (found) await assertSetting(folder, found, options, found.database.kind === 'external' ? '' : null);
  if (run.state === 'starting') await waitUntilHealthy(shell, '', folder, run.supervisor);
  const token = await adminToken(folder);
  if (token !== null) await writeConfig(shell.env, { url: run.url, token });
  const bootstrap = await readBootstrap(folder);
  return {
    ...statusOf(folder),
    user: bootstrap?.user ?? null,
    password: null,
    wasRunning: true,
    publicUrl: found && publicUrlOf(found.exposure, found.port, shell.env),
    data: folder.root,
  };
}

/** What was set up once stays: another number of nodes would leave some of them with DRVMs and no agent. */
async function assertSetting(
  folder: DataFolder,
  found: StackFile | null,
  options: UpOptions,
  databaseUrl: string | null,
): Promise<void> {
  if (options.nodes !== undefined && (options.nodes < 1 || options.nodes > MAX_NODES)) {
    throw usage(`--nodes ${options.nodes} is not possible`, `Between 1 and ${MAX_NODES}.`);
  }
  if (found === null) return;
  if (options.nodes !== undefined && options.nodes !== found.nodes.length) {
    throw new Failure(
      'StateConflict',
      `the stack in ${folder.root} has ${found.nodes.length} nodes, not ${options.nodes}`,
      { hint: 'Leave --nodes out, or set up another one in a folder of its own: --data DIR.' },
    );
  }
  const isExternal = databaseUrl !== null;
  if (isExternal !== (found.database.kind === 'external')) {
    throw new Failure(
      'StateConflict',
      isExternal
        ? `the stack in ${folder.root} keeps its state in its own PostgreSQL, and DATABASE_URL names another`
        : `the stack in ${folder.root} was set up with DATABASE_URL, which is not set now`,
      {
        hint: isExternal
          ? 'Unset DATABASE_URL, or set up another stack: --data DIR.'
          : 'Set DATABASE_URL as it was.',
      },
    );
  }
}

async function assertPortFree(port: number, found: StackFile | null, run: RunFile | null): Promise<void> {
  const why = await whyNotFree(port);
  if (why === null) return;
  const ours = liveProcessOf(run, 'api');
  const holder = holderOf(port);
  if (ours !== null && found?.port === port && (holder === null || holder.pid === ours.pid)) return;
  if (why === 'EACCES') {
    throw new Failure('PortNotAllowed', `port ${port} may only be used by root`, {
      hint: 'Choose port 1024 or higher: --port 3000.',
    });
  }
  throw new Failure(
    'PortBusy',
    `port ${port} is in use${holder ? ` by process ${holder.pid} (${holder.command})` : ''}`,
    {
      hint: `Stop that program, or choose another port: ${DRVS} up --port ${await freePort()}.`,
      details: { port, ...holder },
    },
  );
}

async function newStack(
  folder: DataFolder,
  options: UpOptions,
  port: number,
  isExternal: boolean,
): Promise<StackFile> {
  const count = options.nodes ?? DEFAULT_NODES;
  const share = shareOf(
    {
      cpus: availableParallelism(),
      memoryMiB: Math.floor(
        Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY) / 2 ** 20,
      ),
      freeDiskGiB: await freeDiskGiB(folder.root),
    },
    count,
  );
  return {
    format: DATA_FORMAT,
    createdAt: new Date().toISOString(),
    port,
    portalPort: null,
    nodes: Array.from({ length: count }, (_, index) => ({ name: `node${index + 1}`, ...share })),
    database: isExternal
      ? { kind: 'external' }
      : { kind: 'embedded', folder: folder.postgres, port: await freePort() },
    demo: null,
  };
}

async function freeDiskGiB(path: string): Promise<number> {
  let folder = path;
  while (!existsSync(folder) && dirname(folder) !== folder) folder = dirname(folder);
  const { bavail, bsize } = await statfs(folder);
  return Math.floor((bavail * bsize) / 2 ** 30);
}

/** Ports inside of the stack: the same as the last time when they are free (or still its own), else others. */
async function settle(
  stack: StackFile,
  port: number,
  exposure: Exposure | undefined,
  run: RunFile | null,
): Promise<StackFile> {
  // An API that its supervisor left behind keeps its port only when that is the wanted one.
  const api = liveProcessOf(run, 'api');
  if (api && (port !== stack.port || isChanged(stack.exposure, exposure)))
    await endProcess(api, 'SIGTERM', 15_000);
  const portal = liveProcessOf(run, 'portal');
  const portalPort = portal && stack.portalPort ? stack.portalPort : await portNear(stack.portalPort);
  let { database } = stack;
  if (database.kind === 'embedded') {
    const running = findPostmaster(database.folder);
    database = { ...database, port: running?.port ?? (await portNear(database.port)) };
  }
  if (
    api &&
    database.kind === 'embedded' &&
    stack.database.kind === 'embedded' &&
    database.port !== stack.database.port
  ) {
    await endProcess(api, 'SIGTERM', 15_000); // It knows the database by its former port.
  }
  const isKept = (api ?? liveProcessOf(run, 'gateway')) && stack.gatewayPort;
  const gatewayPort =
    Number(process.env.DRVS_GATEWAY_PORT) || isKept || (await portNear(stack.gatewayPort ?? null));
  return { ...stack, port, exposure, portalPort, gatewayPort, database };
}

const isChanged = (before: Exposure | undefined, after: Exposure | undefined): boolean =>
  (['listen', 'tls', 'tlsCert', 'tlsKey'] as const).some(
    (name) => (before?.[name] || null) !== (after?.[name] || null),
  );

async function build(shell: Shell, root: string, options: UpOptions): Promise<void> {
  const args = [programs(root).build, '--all', ...(options.portal ? [] : ['--no-portal'])];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 2, 2] });
  using _ = shell.interrupts.take((signal) => {
    child.kill(signal);
    shell.exit(EXIT_INTERRUPTED);
  });
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Failure('BuildFailed', 'the build failed', { hint: 'See the lines above.' });
  const missing = [
    programs(root).api,
    programs(root).agent,
    ...(options.portal ? [programs(root).portal] : []),
  ].find((path) => !existsSync(path));
  if (missing) throw new Failure('BuildFailed', `the build did not produce ${missing}`);
}

async function startSupervisor(
  root: string,
  folder: DataFolder,
  options: UpOptions,
): Promise<ProcessIdentity> {
  const child = spawnLogged(folder.logOf('supervisor'), {
    command: process.execPath,
    args: [programs(root).supervisor, root, folder.root, ...(options.portal ? [] : ['--no-portal'])],
    detached: true,
    env: { ...process.env, [STACK_MARK]: folder.root },
  });
  child.unref();
  const deadline = new Deadline(SUPERVISOR_WITHIN_MS);
  for (;;) {
    const run = readRunFile(folder);
    if (run && run.supervisor.pid === child.pid) return run.supervisor;
    if (child.exitCode !== null || child.signalCode !== null || deadline.hasPassed) {
      throw new Failure('StartFailed', 'the supervisor did not start', {
        hint: `See ${folder.logOf('supervisor')}.`,
        details: { log: tail(folder.logOf('supervisor'), 10) },
      });
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function waitUntilHealthy(
  shell: Shell,
  root: string,
  folder: DataFolder,
  supervisor: ProcessIdentity,
): Promise<void> {
  const progress = shell.progress();
  const reported = new Set<string>();
  const deadline = new Deadline(HEALTHY_WITHIN_MS);
  for (;;) {
    const run = readRunFile(folder);
    const parts = run?.parts ?? [];
    for (const { name, state, detail } of parts) {
      if (state === 'healthy' && !reported.has(name)) {
        reported.add(name);
        progress.clear();
        shell.note(`${name} is healthy${detail ? ` (${detail})` : ''}`);
      }
    }
    if (
      run &&
      run.state !== 'starting' &&
      run.state !== 'failed' &&
      parts.every(({ state }) => state === 'healthy' || state === 'off')
    ) {
      progress.clear();
      return;
    }
    const waiting = parts.filter(({ state }) => state !== 'healthy' && state !== 'off');
    progress.show(
      waiting.map(({ name, detail }) => `${name}: ${detail}`).join(', '),
      parts.length === 0 ? 0 : 1 - waiting.length / parts.length,
    );
    const isOver = deadline.hasPassed;
    if (run?.state === 'failed' || !isAlive(supervisor) || isOver) {
      progress.clear();
      const reason =
        run?.state === 'failed'
          ? run.reason
          : isOver
            ? waiting.map(({ name, state, detail }) => `${name} is ${state}: ${detail}`).join('; ')
            : 'the supervisor exited';
      const sick = run?.parts.find(({ state }) => state === 'failed') ?? waiting[0];
      const logPath = folder.logOf(sick?.name ?? 'supervisor');
      if (root !== '') await stopStack(root, folder, () => undefined);
      throw new Failure('StartFailed', `startup failed: ${reason}`, {
        hint: `See ${logPath}. The started components were stopped; no data was lost.`,
      });
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** DRVMs that ran when the stack was stopped run again; `up` is done when they do. */
async function waitForDrvms(shell: Shell, api: ApiClient, progress: Progress): Promise<void> {
  const deadline = new Deadline(DRVMS_WITHIN_MS);
  for (;;) {
    const waiting = (await api.list('/drvms')).filter(({ state }) => state === 'degraded');
    if (waiting.length === 0) return;
    if (deadline.hasPassed) {
      progress.clear();
      for (const { name, detail } of waiting)
        shell.note(`warning: DRVM ${name} is not running yet: ${detail}`);
      return;
    }
    progress.show(
      `DRVM ${waiting.map(({ name }) => name).join(', ')} ${waiting.length === 1 ? 'starts' : 'start'}`,
    );
    await new Promise((resolve) => setTimeout(resolve, DRVMS_POLL_MS));
  }
}

/** After all is healthy: who may use it, the demonstration, the user's configuration. */
async function finish(
  shell: Shell,
  root: string,
  folder: DataFolder,
  stack: StackFile,
  options: UpOptions,
): Promise<UpResult> {
  const url = urlOf(stack.port);
  const bootstrap = await readBootstrap(folder);
  const token = await adminToken(folder);
  if (token === null) {
    throw new Failure(
      'NoAdministrator',
      'the database has users already, and there is no administrator token here',
      {
        hint: 'Set DRVS_TOKEN to a token with the role supra-admin and run `up` again.',
      },
    );
  }
  await writeConfig(shell.env, { url, token });
  using api = new ApiClient({ url, token, session: null });
  using progress = shell.progress();
  try {
    await waitForDrvms(shell, api, progress);
    if (stack.wantsDemo !== false && stack.demo === null) {
      const show = (text: string, fraction: number | null): void => progress.show(`demo: ${text}`, fraction);
      const { drvm, whyMol } = await makeDemo(api, programs(root).demo, show);
      await writeStack(folder, { ...stack, demo: { drvm, tenant: DEMO_TENANT } });
      await waitForDrvms(shell, api, progress);
      progress.clear();
      if (whyMol !== undefined)
        shell.note(
          `no node offers linux, so the demo and new DRVMs are mol, which runs only WebAssembly programs: ${whyMol}`,
        );
    } else if (stack.demo?.drvm === DEMO_DRVM && options.restore === undefined)
      await keepDemo(api, programs(root).demo);
  } catch (error) {
    if (error instanceof Exit) throw error;
    progress.clear();
    shell.note(`warning: the demo could not be set up: ${(error as Error).message}`);
    const { hint } = error as { hint?: string };
    if (hint) shell.note(`hint:    ${hint}`);
  }
  const password = bootstrap?.password ?? null;
  if (bootstrap && password !== null) {
    // Shown once: from now on it is nowhere but in its user's hands.
    await writeDurablyAsync(
      folder.bootstrapFile,
      JSON.stringify({ user: bootstrap.user, token: bootstrap.token }),
    );
  }
  return {
    ...statusOf(folder),
    user: bootstrap?.user ?? null,
    password,
    wasRunning: false,
    publicUrl: publicUrlOf(stack.exposure, stack.port, shell.env),
    data: folder.root,
  };
}
