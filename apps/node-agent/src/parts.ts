import { existsSync, mkdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ContainerEvent, DrvsError, msg } from '@drvs/contracts';
import { Semaphore } from '@drvs/drvmm-core/async';
import {
  type CgroupFindings,
  detectCgroups,
  detectPrivileges,
  EnvironmentJobs,
  enterContainerScope,
  HealthCheck,
  Hierarchies,
  ImageJobs,
  ImagePool,
  ImageStore,
  JobHooks,
  NodeKey,
  Pool,
  SiteCommands,
} from '@drvs/dvos/host';
import { Membership } from './cluster/membership.js';
import type { AgentConfig } from './config.js';
import type { DataFolder } from './data-folder.js';
import { findGpus } from './inventory/cdi.js';
import { discoverHost, offeredShare } from './inventory/discover.js';
import { NvidiaNodes } from './inventory/nvidia-nodes.js';
import { LOADER_VERSION } from './kinds.js';
import { InstrumentService } from './loader/instrument-service.js';
import { ModuleCache } from './loader/module-cache.js';
import type { Log } from './log.js';
import { REBOOT_COMMAND_MS, Reboot } from './power/reboot.js';
import { DeviceAccess } from './supervisor/device-access.js';
import { Drivers } from './supervisor/drivers.js';
import { diskBytes } from './supervisor/drvm-store.js';
import { PortHolder } from './supervisor/ports.js';
import { Supervisor } from './supervisor/supervisor.js';

/** Containers started at a time: enough that slow ones (with a small share of CPU) do not hold up the others. */
const MIN_CONCURRENT_STARTS = 8;
const STARTS_PER_CPU = 4;

/** None is called before the agent runs. */
interface AgentHooks {
  /** @returns the device's path on the host */
  findDevice(key: string): string | null;
  onEvent(event: ContainerEvent): void;
  onFingerprintChange(): void;
}

export type AgentParts = Awaited<ReturnType<typeof createParts>>;

/** Probes the host and wires the agent's parts together. `offered` is fixed here, as the free disk space changes all the time. */
export async function createParts(config: AgentConfig, data: DataFolder, log: Log, hooks: AgentHooks) {
  const heldBytes =
    config.offer.diskGiB === undefined && config.command !== 'stop-containers'
      ? await diskBytes(data.drvms)
      : 0;
  const offered = offeredShare(discoverHost(data.path), config.offer, heldBytes);
  const scope = data.scope(config.nodeName);
  const scopeNotes = await enterContainerScope(scope);
  const cgroups = await detectCgroups(scope);
  cgroups.notes.push(...scopeNotes);
  mkdirSync(data.drvms, { recursive: true, mode: 0o711 });
  const containerMain = programBeside('container.js');
  const loaderMain = programBeside('loader.js');
  const privileges = detectPrivileges([containerMain, loaderMain], [data.path, data.drvms]);
  limitNode(cgroups, offered.cpuMilli, log);
  const cache = new ModuleCache(join(data.path, 'modules'), LOADER_VERSION);
  const loader = new InstrumentService({ cache, loaderMain, tree: cgroups.tree, privileges, log });
  const pool = new Pool(config.pool, data.drvms, log, config.quotaCommand);
  const imagePool = new ImagePool(() => {
    pool.requireUsable();
    return config.pool as string;
  });
  const images = new ImageStore(join(data.path, 'images'), imagePool);
  const apiHost = new URL(config.apiUrl).hostname;
  const privateFolders = [
    data.path,
    config.pool ?? '',
    ...(config.scratchFolder ? [config.scratchFolder] : []),
  ];
  const hierarchies = new Hierarchies(cgroups.tree);
  const networkKey = new NodeKey(join(data.path, 'wireguard.key'));
  const nvidiaNodes = new NvidiaNodes(config.cdiFolders, (err) =>
    log.warn({ err }, 'NVIDIA device nodes not created'),
  );
  await nvidiaNodes.createMissing();
  const siteCommands = new SiteCommands(join(data.path, 'site-commands'), config.nodeName);
  const jobHooks = new JobHooks(siteCommands, config, log);
  const checked = {
    pool,
    privateFolders,
    scratchFolder: config.scratchFolder ?? join(data.path, 'scratch'),
    findGpus: () => findGpus(config.cdiFolders),
  };
  const drivers = new Drivers({
    ...checked,
    jobHooks,
    networkKey,
    scope,
    hierarchies,
    privileges,
    images,
    apiHost,
    containersFolder: join(data.path, 'containers'),
    guestCpu: config.guestCpu,
    allowsAmx: config.allowsAmx === true,
    programPath: programBeside,
    onFingerprintChange: hooks.onFingerprintChange,
    log,
  });
  const converterMain = programBeside('image-converter.js');
  const imageJobs = new ImageJobs(
    join(data.path, 'image-work'),
    converterMain,
    images,
    drivers.buildImage,
    offered.cpuMilli,
  );
  const ports = new PortHolder(config.host, config.ports);
  const { nodeName, host } = config;
  const membership: Membership = new Membership({
    nodeName,
    host,
    file: join(data.path, 'cluster.json'),
    rosterFolder: join(data.path, 'roster'),
    ports,
    taken: () => supervisor.ports(),
    log,
  });
  const supervisor = new Supervisor(data.drvms, config.host, {
    tree: cgroups.tree,
    privileges,
    ports,
    starts: new Semaphore(Math.max(MIN_CONCURRENT_STARTS, STARTS_PER_CPU * availableParallelism())),
    containerMain,
    apiHost,
    hierarchies,
    drivers,
    devices: new DeviceAccess(join(data.path, 'devices.json'), hooks.findDevice, log),
    log,
    hooks: { instrument: loader.handle, onEvent: hooks.onEvent },
  });
  return {
    config,
    data,
    log,
    offered,
    cgroups,
    privileges,
    pool,
    privateFolders,
    networkKey,
    drivers,
    jobHooks,
    health: new HealthCheck(checked, jobHooks, siteCommands, config.healthCommand),
    reboot: new Reboot(
      new SiteCommands(join(data.path, 'reboot-commands'), nodeName, REBOOT_COMMAND_MS),
      config,
    ),
    nvidiaNodes,
    imageJobs,
    environmentJobs: new EnvironmentJobs(join(data.path, 'environment-work'), pool, hierarchies),
    membership,
    supervisor,
  };
}

/** Another program of the agent's, as scripts/bundle.mjs builds them. */
function programBeside(name: string): string {
  const path = fileURLToPath(new URL(name, import.meta.url));
  if (!existsSync(path))
    throw new DrvsError('Internal', `${path} is missing`, { hint: 'Run `npm run build`.' });
  return path;
}

/** All containers together get the node's share of CPU and no more. */
function limitNode(cgroups: CgroupFindings, cpuMilli: number, log: Log): void {
  if (cgroups.tree.isEmpty) return;
  const all = cgroups.tree.group('drvms');
  all.create();
  try {
    all.set({ cpuMilli });
  } catch (error) {
    // Version 1 refuses a quota below that of a group inside: the share was made smaller than what was given away.
    all.clearCpu();
    const note = msg`The CPU share of the whole node is not enforced (${(error as Error).message}); that of each DRVM is.`;
    cgroups.notes.push(note);
    log.warn(String(note));
  }
}
