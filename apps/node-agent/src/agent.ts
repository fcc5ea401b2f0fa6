import { existsSync, mkdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import {
  type AgentMethod,
  AgentMethods,
  DrvsError,
  HEARTBEAT_MS,
  isPlainBeyondLoopback,
  type NodeInventory,
  type RpcContext,
  type RpcPeer,
} from '@drvs/contracts';
import { Semaphore } from '@drvs/drvmm-core/async';
import { LOADER_VERSION } from '@drvs/dvos';
import {
  type CgroupFindings,
  detectCgroups,
  detectPrivileges,
  enterContainerScope,
  Hierarchies,
  ImageJobs,
  ImagePool,
  ImageStore,
  listedCpu,
  Pool,
  type Privileges,
} from '@drvs/dvos/host';
import type { z } from 'zod';
import { type ApiAddress, apiAddress } from './channel/api-address.js';
import { logCall } from './channel/call-log.js';
import { Channel } from './channel/channel.js';
import { EventBacklog } from './channel/event-backlog.js';
import { ReconnectPolicy } from './channel/reconnect-policy.js';
import { Membership } from './cluster/membership.js';
import type { AgentConfig } from './config.js';
import type { Credential, DataFolder } from './data-folder.js';
import { EnergyMeter } from './energy/energy-meter.js';
import { EnrolmentRefused, enrol } from './enrolment/enrol.js';
import { checkNode } from './inventory/check.js';
import { discoverHost, offeredShare } from './inventory/discover.js';
import { UsageMeter } from './inventory/usage.js';
import { InstrumentService } from './loader/instrument-service.js';
import { ModuleCache } from './loader/module-cache.js';
import type { Log } from './log.js';
import { requireCommand, shutDownHost } from './power/shutdown.js';
import { witness } from './power/witness.js';
import { DeviceAccess } from './supervisor/device-access.js';
import { Drivers } from './supervisor/drivers.js';
import { diskBytes } from './supervisor/drvm-store.js';
import { PortHolder } from './supervisor/ports.js';
import { forgetSuspendRequest, suspendIfRequested } from './supervisor/shutdown-suspension.js';
import { Supervisor } from './supervisor/supervisor.js';
import { AGENT_VERSION } from './version.js';

/** How often the host is looked at for changes of its resources, and the disk's use measured. */
const INVENTORY_EVERY_MS = 30_000;
/** Every so many heartbeats tell what is known of the other nodes. */
const KNOWN_EVERY_BEATS = 3;
/** Containers started at a time: enough that slow ones (with a small share of CPU) do not hold up the others. */
const STARTS_AT_ONCE_MIN = 8;
const STARTS_PER_CPU = 4;
/** Before the host goes off, guests get this long to end by themselves. */
const SHUTDOWN_GRACE_MS = 5_000;

/**
 * One node's agent: puts the parts together and owns their lives.
 *
 *     Channel ──calls──▶ AgentMethods ──▶ Supervisor ──▶ ContainerSupervisor per DRVM ──▶ container processes
 *        ▲                                                    │ loader.instrument
 *        └──inventory, heartbeat, container.event             ▼
 *                                                       InstrumentService ──▶ loader processes
 *
 * The containers depend on nothing here: they run on while the API is away, and while no agent runs.
 */
export class Agent {
  readonly #abort = new AbortController();
  readonly #usage = new UsageMeter();
  readonly #energy: EnergyMeter;
  readonly #backlog: EventBacklog;
  #channel: Channel | null = null;
  #inventory: NodeInventory;
  #beats = 0;
  #isTokenSpent = false;

  private constructor(
    private readonly config: AgentConfig,
    private readonly data: DataFolder,
    private readonly log: Log,
    private readonly cgroups: CgroupFindings,
    private readonly privileges: Privileges,
    private readonly supervisor: Supervisor,
    private readonly membership: Membership,
    private readonly pool: Pool,
    private readonly drivers: Drivers,
    private readonly imageJobs: ImageJobs,
    /** Fixed at start: what is free on the disk changes all the time. */
    private readonly offered: NodeInventory['offered'],
  ) {
    this.#energy = new EnergyMeter(config.watts, config.powercap, log);
    this.#backlog = new EventBacklog(join(data.path, 'events.jsonl'), (err) =>
      log.warn({ err }, 'events not stored'),
    );
    this.#inventory = this.#discover();
  }

  static async open(config: AgentConfig, data: DataFolder, log: Log): Promise<Agent> {
    const heldBytes =
      config.offer.diskGiB === undefined && config.command !== 'stop-containers'
        ? await diskBytes(data.drvms)
        : 0;
    const offered = offeredShare(discoverHost(data.path), config.offer, heldBytes);
    const scopeNotes = await enterContainerScope(data.scope(config.nodeName));
    const cgroups = await detectCgroups(data.scope(config.nodeName));
    cgroups.notes.push(...scopeNotes);
    mkdirSync(data.drvms, { recursive: true, mode: 0o711 });
    const containerMain = programBeside('container.js');
    const loaderMain = programBeside('loader.js');
    const privileges = detectPrivileges([containerMain, loaderMain], [data.path, data.drvms]);
    limitNode(cgroups, offered.cpuMilli, log);
    const loader = new LazyInstrumentService(async () => {
      const cache = new ModuleCache(data.modules, LOADER_VERSION);
      await cache.open();
      return new InstrumentService({ cache, loaderMain, tree: cgroups.tree, privileges, log });
    });
    const pool = new Pool(config.pool, data.drvms, log);
    const imagePool = new ImagePool(() => {
      pool.requireUsable();
      return config.pool as string;
    });
    const images = new ImageStore(join(data.path, 'images'), imagePool);
    const apiHost = new URL(config.apiUrl).hostname;
    const scope = data.scope(config.nodeName);
    const privateFolders = [data.path, config.pool ?? ''];
    const holder: { agent: Agent | null } = { agent: null };
    const hierarchies = new Hierarchies(cgroups.tree);
    const drivers = new Drivers({
      scope,
      hierarchies,
      privileges,
      pool,
      images,
      apiHost,
      privateFolders,
      allowsAmx: config.allowsAmx === true,
      onFingerprintChange: () => holder.agent?.refreshInventory(),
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
    const membership = new Membership({
      nodeName,
      host,
      file: data.cluster,
      rosterFolder: data.roster,
      ports,
      taken: () => holder.agent?.supervisor.ports() ?? new Set(),
      log,
    });
    const supervisor = new Supervisor(data.drvms, config.host, {
      tree: cgroups.tree,
      privileges,
      ports,
      starts: new Semaphore(Math.max(STARTS_AT_ONCE_MIN, STARTS_PER_CPU * availableParallelism())),
      containerMain,
      apiHost,
      hierarchies,
      drivers,
      devices: new DeviceAccess(data.devices, (key) => holder.agent?.findDevice(key) ?? null, log),
      log,
      hooks: {
        instrument: (params, context) => loader.handle(params, context),
        onEvent: (event) => holder.agent?.forward('container.event', event),
      },
    });
    const agent = new Agent(
      config,
      data,
      log,
      cgroups,
      privileges,
      supervisor,
      membership,
      pool,
      drivers,
      imageJobs,
      offered,
    );
    holder.agent = agent;
    return agent;
  }

  /** Takes up the containers and stays connected to the API. Returns when `leave` was called. */
  async run(): Promise<void> {
    const { enforcement, offered } = this.#inventory;
    this.log.info({ version: AGENT_VERSION, offered, enforcement }, 'agent starting');
    if (isPlainBeyondLoopback(this.config.apiUrl)) {
      this.log.warn(
        { apiUrl: this.config.apiUrl },
        'plain HTTP: the credential and all files cross the network unencrypted; set DRVS_TLS=on in the API, and use https://',
      );
    }
    forgetSuspendRequest(this.data.path);
    await this.supervisor.open();
    // Containers first: they must be up again also where the API is not to be reached.
    await this.membership.resume();
    await this.pool.watch(() => this.refreshInventory());
    const api = apiAddress(this.config, this.data.credential()?.fingerprint);
    const credential = await this.#credential(api);
    if (!credential) return;
    this.#channel = new Channel({
      api,
      credential: credential.credential,
      log: this.log,
      backlog: this.#backlog,
      renewCredential: () => this.#enrolAgain(api),
      onConnected: (peer) => {
        this.#serve(peer);
        this.#keepFingerprint(api);
      },
    });
    await Promise.all([
      this.#channel.run(this.#abort.signal),
      this.#every(HEARTBEAT_MS, () => this.#beat()),
      this.#every(INVENTORY_EVERY_MS, () => this.#lookAround()),
    ]);
  }

  /** Stops the containers that an earlier agent left running, without the API. */
  async stopContainers(graceMs: number): Promise<void> {
    await this.supervisor.open({ resumes: false });
    await suspendIfRequested(this.data.path, this.supervisor.all());
    await this.supervisor.park(graceMs);
    await this.#removeGroups();
  }

  /** Ends the agent; containers run on. */
  async leave(): Promise<void> {
    this.#abort.abort();
    await this.membership.leave();
    await this.supervisor.leave();
  }

  /** Ends the agent and its containers; the next agent starts them again. */
  async leaveAndStopContainers(graceMs: number): Promise<void> {
    await suspendIfRequested(this.data.path, this.supervisor.all());
    await this.supervisor.park(graceMs);
    await this.leave();
    await this.#removeGroups();
  }

  /** Nothing of this agent is left in the control groups; the next one makes them again. */
  async #removeGroups(): Promise<void> {
    const { tree } = this.cgroups;
    if (tree.isEmpty) return;
    for (const path of [['loader'], ['drvms'], []]) await tree.group(...path).remove();
  }

  /** Where the device of this key is on the host, as it was last seen. */
  findDevice(key: string): string | null {
    return this.#inventory.devices.find(({ id }) => id === key)?.path ?? null;
  }

  forward(name: string, params: unknown): void {
    if (this.#channel?.isConnected) this.#channel.emit(name, params);
    else this.#backlog.add({ name, params });
  }

  #discover(): NodeInventory {
    const { notes, diskFreeGiB: _free, ...facts } = discoverHost(this.data.path, this.config.devices);
    const { tree } = this.cgroups;
    const version = (controller: 'cpu' | 'memory') => {
      const found = tree.versionOf(controller);
      return found === null ? null : (`cgroup-v${found}` as const);
    };
    const drivers = this.drivers.fingerprint(facts.traits);
    return {
      ...facts,
      traits: [...drivers.traits, ...this.pool.traits],
      cpu: listedCpu(),
      offered: this.offered,
      enforcement: {
        cpu: version('cpu') ?? 'fuel-only',
        memory: version('memory') ?? 'kernel-only',
        namespaces: this.privileges.namespaces,
        user: this.privileges.hasOwnUsers ? 'own-uid' : 'shared-uid',
        notes: [...this.cgroups.notes, ...this.privileges.notes, ...drivers.notes, ...notes],
      },
      agentVersion: AGENT_VERSION,
    };
  }

  /** The kept credential, or a new one for the token. Null when the agent ends before it has one. */
  async #credential(api: ApiAddress): Promise<Credential | null> {
    const { nodeName, enrolToken } = this.config;
    const kept = this.data.credential();
    if (kept) {
      if (kept.nodeName === nodeName) return kept;
      throw new DrvsError(
        'StateConflict',
        `the data folder belongs to node ${kept.nodeName}, not ${nodeName}`,
        {
          hint: 'Start the agent with that name, or with another DRVS_DATA.',
        },
      );
    }
    if (enrolToken === undefined) {
      throw new DrvsError('NotAuthenticated', `node ${nodeName} is not enrolled yet`, {
        field: 'DRVS_ENROL_TOKEN',
        hint: 'Create a one-time token with `drvs node enroll-token` and start the agent with DRVS_ENROL_TOKEN.',
      });
    }
    return this.#enrol(api, enrolToken);
  }

  /** For a node that was removed, or that a restored database does not know. */
  async #enrolAgain(api: ApiAddress): Promise<string | undefined> {
    const { enrolToken } = this.config;
    if (enrolToken === undefined || this.#isTokenSpent) return undefined;
    try {
      return (await this.#enrol(api, enrolToken))?.credential;
    } catch (error) {
      this.#isTokenSpent = DrvsError.from(error).code === 'NotAuthenticated';
      this.log.warn({ reason: reasonOf(error) }, 'cannot enrol again');
      return undefined;
    }
  }

  async #enrol(api: ApiAddress, enrolToken: string): Promise<Credential | null> {
    const { nodeName, apiUrl } = this.config;
    const policy = new ReconnectPolicy();
    while (!this.#abort.signal.aborted) {
      try {
        const answer = await enrol(api, enrolToken, nodeName, this.#inventory, this.#abort.signal);
        const credential = { ...answer, nodeName, fingerprint: api.fingerprint ?? undefined };
        this.data.setCredential(credential);
        this.#isTokenSpent = true;
        this.log.info({ nodeId: answer.nodeId }, 'enrolled');
        return credential;
      } catch (error) {
        if (error instanceof EnrolmentRefused) throw error;
        if (this.#abort.signal.aborted) break;
        const delayMs = Math.round(policy.next(false));
        this.log.warn({ apiUrl, reason: reasonOf(error), retryMs: delayMs }, 'cannot enrol yet');
        await this.#sleep(delayMs);
      }
    }
    return null;
  }

  /** One that has worked stays pinned, also when the token or the setting is removed. */
  #keepFingerprint(api: ApiAddress): void {
    const fingerprint = api.fingerprint ?? undefined;
    if (fingerprint === undefined && this.config.apiFingerprint !== 'none') return;
    try {
      const kept = this.data.credential();
      if (kept && kept.fingerprint !== fingerprint) this.data.setCredential({ ...kept, fingerprint });
    } catch (error) {
      this.log.warn({ err: error }, "the API's fingerprint could not be saved");
    }
  }

  #serve(peer: RpcPeer): void {
    const { supervisor } = this;
    const serve = <M extends AgentMethod>(
      method: M,
      work: (params: z.output<(typeof AgentMethods)[M]['params']>, context: RpcContext) => unknown,
    ) =>
      peer.handle(method, (params, context) => {
        const parsed = AgentMethods[method].params.safeParse(params);
        if (!parsed.success) {
          const issue = parsed.error.issues[0];
          const field = issue?.path.join('.');
          throw new DrvsError('InvalidInput', `${method}: ${field}: ${issue?.message}`, { field });
        }
        const checked = parsed.data as z.output<(typeof AgentMethods)[M]['params']>;
        return logCall(this.log, checked, context, () => work(checked, context));
      });
    serve('drvm.prepare', ({ drvmId, index }) => supervisor.prepare(drvmId, index));
    serve('drvm.rekey', async ({ drvmId }) => ({ certificateRequest: await supervisor.get(drvmId).rekey() }));
    serve('drvm.start', (spec, { signal }) => supervisor.start(spec, signal));
    serve('drvm.update', (spec) => supervisor.update(spec));
    serve('drvm.stop', async ({ drvmId, graceMs }) => {
      await supervisor.stop(drvmId, graceMs);
      return {};
    });
    serve('drvm.suspend', ({ drvmId, timeoutMs }) => supervisor.get(drvmId).suspendAndStop(timeoutMs));
    serve('drvm.delete', async ({ drvmId }) => {
      await supervisor.remove(drvmId);
      return {};
    });
    serve('pool.deleteFolder', async ({ drvmId }) => ({ wasFound: await this.pool.deleteFolder(drvmId) }));
    serve('image.upload', ({ id, offset }, { body }) =>
      this.imageJobs.upload(id, offset, body).then(() => ({})),
    );
    serve('image.create', (creation, context) => this.imageJobs.create(creation, context));
    serve('image.delete', ({ id, heirs }, { signal }) =>
      this.imageJobs.delete(id, signal, heirs).then(() => ({})),
    );
    serve('image.check', async ({ digests, verify }, { signal }) => ({
      missing: await this.imageJobs.missing(digests, verify, signal),
    }));
    serve('image.read', ({ digest }, context) => this.imageJobs.read(digest, context).then(() => ({})));
    serve('image.restore', (request, { signal }) => this.imageJobs.restore(request, signal).then(() => ({})));
    serve('node.check', () => checkNode(this.data.path));
    serve('drvm.describe', ({ drvmId }) => ({ copy: supervisor.describe(drvmId) }));
    serve('drvm.list', () => supervisor.list());
    serve('container.call', ({ drvmId, method, params }, context) =>
      supervisor.get(drvmId).call(method, params, context),
    );
    serve('node.shutdown', async () => {
      requireCommand(this.config.shutdown);
      await supervisor.park(SHUTDOWN_GRACE_MS);
      await shutDownHost(this.config.shutdown, this.log);
      return {};
    });
    serve('cluster.prepare', ({ authorityCertificate, number, nowMs }) =>
      this.membership.prepare(authorityCertificate, number, nowMs),
    );
    serve('cluster.found', ({ epoch }) => {
      this.membership.roster?.found(epoch);
      return {};
    });
    serve('cluster.propose', (roster) => {
      this.membership.roster?.propose(roster);
      return {};
    });
    serve('cluster.join', async ({ authorityCertificate, certificate, seeds }) => {
      await this.membership.join(authorityCertificate, certificate, seeds);
      return {};
    });
    serve('node.witness', ({ targets, timeoutMs }) =>
      Promise.all(targets.map((target) => witness(target, timeoutMs))),
    );
    peer.emit('inventory', this.#inventory);
    peer.emit('heartbeat', this.#measure());
  }

  #measure() {
    const heartbeat = this.#usage.measure(Date.now(), this.supervisor.list(), this.supervisor.diskBytes);
    this.membership.sample(heartbeat);
    const known = this.#beats++ % KNOWN_EVERY_BEATS === 0 ? this.membership.known() : undefined;
    const roster = known && this.membership.roster?.report();
    return { ...heartbeat, energy: this.#energy.read(), known, roster, agent: this.membership.refusals() };
  }

  #beat(): void {
    this.membership.roster?.keepVoters();
    // Measured also while the API is away: the other agents are told.
    const heartbeat = this.#measure();
    if (this.#channel?.isConnected) this.#channel.emit('heartbeat', heartbeat);
  }

  async #lookAround(): Promise<void> {
    await this.supervisor.measureDisk();
    this.refreshInventory();
    await this.imageJobs.sweep(() => this.supervisor.images());
  }

  refreshInventory(): void {
    const inventory = this.#discover();
    if (isDeepStrictEqual(inventory, this.#inventory)) return;
    this.#inventory = inventory;
    this.#channel?.emit('inventory', inventory);
  }

  async #every(periodMs: number, work: () => void | Promise<void>): Promise<void> {
    while (!this.#abort.signal.aborted) {
      await this.#sleep(periodMs);
      if (this.#abort.signal.aborted) return;
      try {
        await work();
      } catch (error) {
        // A file of the kernel that cannot be read just now must not end the agent.
        this.log.error({ err: error }, 'measurement failed');
      }
    }
  }

  async #sleep(delayMs: number): Promise<void> {
    await sleep(delayMs, undefined, { signal: this.#abort.signal }).catch(() => {});
  }
}

/** Made when first asked: an idle agent need not hold the DVOS's code. */
class LazyInstrumentService {
  #service: Promise<InstrumentService> | null = null;

  constructor(private readonly make: () => Promise<InstrumentService>) {}

  async handle(params: unknown, context: RpcContext): Promise<unknown> {
    this.#service ??= this.make().catch((error: unknown) => {
      this.#service = null;
      throw error;
    });
    return (await this.#service).handle(params, context);
  }
}

/** Another program of the agent's, as scripts/bundle.mjs builds them. */
function programBeside(name: string): string {
  const path = fileURLToPath(new URL(name, import.meta.url));
  if (!existsSync(path))
    throw new DrvsError('Internal', `${path} is missing`, { hint: 'Run `npm run build`.' });
  return path;
}

/** The wall above all containers: together they get the node's share of CPU and no more. */
function limitNode(cgroups: CgroupFindings, cpuMilli: number, log: Log): void {
  if (cgroups.tree.isEmpty) return;
  const all = cgroups.tree.group('drvms');
  all.create();
  try {
    all.set({ cpuMilli });
  } catch (error) {
    // Version 1 refuses a quota below that of a group inside: the share was made smaller than what was given away.
    all.clearCpu();
    const note = `The CPU share of the whole node is not enforced (${(error as Error).message}); that of each DRVM is.`;
    cgroups.notes.push(note);
    log.warn(note);
  }
}

/** fetch() wraps the reason (ECONNREFUSED and the like) as cause. */
function reasonOf(error: unknown): string {
  const { message, cause } = error as Error;
  return cause instanceof Error && cause.message ? `${message}: ${cause.message}` : message;
}
