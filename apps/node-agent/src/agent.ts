import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import {
  type ContainerEvent,
  HEARTBEAT_MS,
  isPlainBeyondLoopback,
  kindsOf,
  type NodeInventory,
} from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { apiAddress } from './channel/api-address.js';
import { Channel } from './channel/channel.js';
import { EventBacklog } from './channel/event-backlog.js';
import type { AgentConfig } from './config.js';
import type { DataFolder } from './data-folder.js';
import { EnergyMeter } from './energy/energy-meter.js';
import { Credentials } from './enrolment/credentials.js';
import { UsageMeter } from './inventory/usage.js';
import type { Log } from './log.js';
import { nodeInventory } from './node-inventory.js';
import { type AgentParts, createParts } from './parts.js';
import { serveRequests } from './requests.js';
import {
  forgetSuspendRequest,
  suspendBeforeStop,
  suspendIfRequested,
} from './supervisor/shutdown-suspension.js';
import { AGENT_VERSION } from './version.js';

/** How often the host is checked for changes of its resources, and the disk's use measured. */
const INVENTORY_EVERY_MS = 30_000;
/** How long the first inventory waits for the trials of the drivers. The API must not take a node with DRVMs for down. */
const PROOF_MS = { empty: 120_000, busy: 2_000 };
/** Every so many heartbeats carry what is known of the other nodes. */
const KNOWN_EVERY_BEATS = 3;

/**
 * One node's agent: starts and stops its parts, and reports to the API.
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

  private constructor(private readonly parts: AgentParts) {
    const { config, data, log } = parts;
    this.#energy = new EnergyMeter(config.watts, config.powercap, log);
    this.#backlog = new EventBacklog(join(data.path, 'events.jsonl'), (err) =>
      log.warn({ err }, 'events not stored'),
    );
    this.#inventory = nodeInventory(parts);
  }

  static async open(config: AgentConfig, data: DataFolder, log: Log): Promise<Agent> {
    const parts = await createParts(config, data, log, {
      findDevice: (key): string | null => agent.#inventory.devices.find(({ id }) => id === key)?.path ?? null,
      onEvent: (event) => agent.#forward(event),
      onFingerprintChange: () => agent.#refreshInventory(),
    });
    const agent: Agent = new Agent(parts);
    return agent;
  }

  /** Adopts the containers and stays connected to the API. Returns when `leave` was called. */
  async run(): Promise<void> {
    const { config, data, log, supervisor, membership, pool } = this.parts;
    const { enforcement, offered } = this.#inventory;
    log.info({ version: AGENT_VERSION, offered, enforcement }, 'agent starting');
    if (isPlainBeyondLoopback(config.apiUrl)) {
      log.warn(
        { apiUrl: config.apiUrl },
        'plain HTTP: the credential and all files cross the network unencrypted; set DRVS_TLS=on in the API, and use https://',
      );
    }
    forgetSuspendRequest(data.path);
    await supervisor.open();
    // Containers first: they must be up again also where the API is not to be reached.
    await membership.resume();
    if (this.parts.config.pool && process.getuid?.() === 0)
      void this.parts.networkKey.probe().then(() => this.#refreshInventory());
    await pool.watch(() => this.#refreshInventory());
    await within(supervisor.list().length > 0 ? PROOF_MS.busy : PROOF_MS.empty, this.parts.drivers.prove());
    this.#refreshInventory();
    this.#saveKinds();
    const api = apiAddress(config, data.credential()?.fingerprint);
    const credentials = new Credentials(config, data, log, () => this.#inventory, this.#abort.signal);
    const credential = await credentials.load(api);
    if (!credential) return;
    this.#channel = new Channel({
      api,
      credential: credential.credential,
      log,
      backlog: this.#backlog,
      renewCredential: () => credentials.renew(api),
      onConnected: (peer) => {
        serveRequests(peer, this.parts);
        peer.emit('inventory', this.#inventory);
        peer.emit('heartbeat', this.#measure());
        credentials.keepFingerprint(api);
      },
    });
    await Promise.all([
      this.#channel.run(this.#abort.signal),
      this.#every(HEARTBEAT_MS, () => this.#beat()),
      this.#every(INVENTORY_EVERY_MS, () => this.#rescan()),
    ]);
  }

  /** Stops the containers that an earlier agent left running, without the API. */
  async stopContainers(graceMs: number): Promise<void> {
    await this.parts.supervisor.open({ resumes: false });
    if (await this.#parkContainers(graceMs, { isAlone: true })) await this.#removeGroups();
    else await this.parts.supervisor.leave();
  }

  /** Ends the agent; containers run on. */
  async leave(): Promise<void> {
    this.#abort.abort();
    await this.parts.membership.leave();
    await this.parts.supervisor.leave();
  }

  /** Ends the agent and its containers; the next agent starts them again. */
  async leaveAndStopContainers(graceMs: number): Promise<void> {
    const isEmpty = await this.#parkContainers(graceMs);
    await this.leave();
    if (isEmpty) await this.#removeGroups();
  }

  /** @returns false if a container keeps running, because `drvs down` could not save its programs */
  async #parkContainers(graceMs: number, options?: { isAlone: boolean }): Promise<boolean> {
    const all = this.parts.supervisor.all();
    const stoppable = await suspendIfRequested(this.parts.data.path, all);
    await Promise.all(
      stoppable.map(async (container) => {
        if (this.parts.config.suspendsAtStop) await suspendBeforeStop(container, this.parts.log);
        await container.park(graceMs, options);
      }),
    );
    return stoppable.length === all.length;
  }

  /** Nothing of this agent is left in the control groups; the next one makes them again. */
  async #removeGroups(): Promise<void> {
    const { tree } = this.parts.cgroups;
    if (tree.isEmpty) return;
    for (const path of [['loader'], ['drvms'], []]) await tree.group(...path).remove();
  }

  #forward(event: ContainerEvent): void {
    if (this.#channel?.events) this.#channel.events.send(event);
    // `sacct` does not wait for the API's return, and its queries must not push other events out of the backlog.
    else if (event.kind !== 'job.history-wanted')
      this.#backlog.add({ name: 'container.event', params: event });
  }

  #measure() {
    const { supervisor, membership } = this.parts;
    const heartbeat = this.#usage.measure(Date.now(), supervisor.list(), supervisor.diskBytes);
    membership.sample(heartbeat);
    const known = this.#beats++ % KNOWN_EVERY_BEATS === 0 ? membership.known() : undefined;
    const roster = known && membership.roster?.report();
    const needsCheck = this.parts.jobHooks.hasUnreportedFailure || undefined;
    return {
      ...heartbeat,
      energy: this.#energy.read(),
      known,
      roster,
      agent: membership.refusals(),
      needsCheck,
    };
  }

  #beat(): void {
    this.parts.membership.roster?.keepVoters();
    // Measured also while the API is away: the other agents get it too.
    const heartbeat = this.#measure();
    if (this.#channel?.isConnected) this.#channel.emit('heartbeat', heartbeat);
  }

  async #rescan(): Promise<void> {
    // It reports its own failures, and a trial that hangs must not hold up the rest.
    void this.parts.drivers.prove();
    await this.parts.supervisor.measureDisk();
    await this.parts.nvidiaNodes.createMissing();
    this.#refreshInventory();
    await this.parts.imageJobs.sweep(() => this.parts.supervisor.images());
    await this.parts.environmentJobs.sweep();
  }

  #refreshInventory(): void {
    const inventory = nodeInventory(this.parts);
    if (isDeepStrictEqual(inventory, this.#inventory)) return;
    this.#inventory = inventory;
    this.#channel?.emit('inventory', inventory);
    this.#saveKinds();
  }

  #saveKinds(): void {
    const { traits, notes = [] } = this.#inventory;
    try {
      this.parts.data.setKinds(kindsOf(traits, notes));
    } catch (error) {
      this.parts.log.warn({ err: error }, 'the offered kinds could not be saved');
    }
  }

  async #every(periodMs: number, work: () => void | Promise<void>): Promise<void> {
    while (!this.#abort.signal.aborted) {
      await sleep(periodMs, undefined, { signal: this.#abort.signal }).catch(() => {});
      if (this.#abort.signal.aborted) return;
      try {
        await work();
      } catch (error) {
        // A file of the kernel that cannot be read just now must not end the agent.
        this.parts.log.error({ err: error }, 'measurement failed');
      }
    }
  }
}
