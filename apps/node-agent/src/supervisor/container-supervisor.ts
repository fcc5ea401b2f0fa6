import { isDeepStrictEqual } from 'node:util';
import {
  type ContainerMethod,
  ContainerMethods,
  type ContainerSpec,
  type ContainerState,
  containerName,
  DrvsError,
  hasTag,
  messageOf,
  msg,
  type RpcContext,
  type SuspendParams,
  type SuspendResult,
  textFields,
  withBody,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { isAlive } from '@drvs/dvos/host';
import { certificateRequest, newKey } from './certificate-request.js';
import { checkSpec } from './check-spec.js';
import { Confinement } from './confinement.js';
import type { ContainerStatus } from './container-link.js';
import { ContainerProcess, FLUSH_MS, type Running } from './container-process.js';
import { ContainerUsage } from './container-usage.js';
import { ContainerWatch } from './container-watch.js';
import type { DrvmStore, Place } from './drvm-store.js';
import { keyOf, newestKey } from './key-ring.js';
import type { SupervisorSettings } from './settings.js';
import { SpecUpdates } from './spec-updates.js';

/**
 * The requests for one DRVM's container on this node. While the container is wanted, a ContainerWatch owns its process.
 * Requests run one after another, and those that stop the process end the watch first.
 *
 * Invariants: at most one process per folder (strays are found by their command line before each launch); a process is
 * only ever signalled by pid *and* start time; the spec on disk is the one the container runs under or will get.
 */
export class ContainerSupervisor {
  readonly #queue = new SerialQueue();
  readonly #confinement: Confinement;
  readonly #process: ContainerProcess;
  readonly #updates: SpecUpdates;
  readonly #usage: ContainerUsage;
  readonly #watch: ContainerWatch;
  #spec: ContainerSpec | null;
  /** The container while it is being stopped. */
  #ending: Running | null = null;
  /** During an update `#spec` is still the former one, which the watch must not apply. */
  #isUpdating = false;

  constructor(
    readonly store: DrvmStore,
    private readonly settings: SupervisorSettings,
  ) {
    const spec = () => this.#spec as ContainerSpec;
    this.#spec = store.spec();
    this.#confinement = new Confinement(store.drvmId, settings, () => this.#spec);
    this.#process = new ContainerProcess(store, settings, this.#confinement, spec);
    this.#updates = new SpecUpdates(store, settings.devices, this.#confinement, this.#process);
    this.#usage = new ContainerUsage(this.#confinement);
    this.#watch = new ContainerWatch(store, settings, this.#confinement, this.#process, {
      spec,
      applySpec: (running, place) => this.#applySpec(running, place),
      onStatus: (reported) => {
        this.#keepStorage(reported);
        return this.#usage.record(reported, spec().limits.cpuMilli);
      },
    });
  }

  get drvmId(): string {
    return this.store.drvmId;
  }

  get spec(): ContainerSpec | null {
    return this.#spec;
  }

  /** Adopts what runs, or starts what should run. Called once, when the agent starts. */
  resume(): void {
    if (this.#spec && this.store.wanted() === 'running') this.#watch.begin();
  }

  /** Records the spec of a new DRVM that stays stopped. */
  provision(spec: ContainerSpec): Promise<void> {
    return this.#queue.run(async () => {
      checkSpec(this.store, this.#spec, spec);
      this.store.setWanted('stopped');
      this.store.setSpec(spec);
      this.#spec = spec;
    });
  }

  async start(spec: ContainerSpec): Promise<ContainerState> {
    // The wait is outside the queue: a stop must not queue behind a start that takes long.
    const { up } = await this.#queue.run(async () => {
      const place = checkSpec(this.store, this.#spec, spec);
      const before = this.#spec;
      if (!isDeepStrictEqual(before, spec)) this.store.setSpec(spec);
      this.#spec = spec;
      this.store.setWanted('running');
      // Another certificate is another identity towards the peers: that takes a new process.
      const hasOtherIdentity =
        before !== null &&
        (before.certificate !== spec.certificate ||
          before.authorityCertificate !== spec.authorityCertificate);
      if (hasOtherIdentity) await this.#end(FLUSH_MS);
      if (this.#watch.isActive && this.#watch.state === 'failed') await this.#watch.end();
      if (!this.#watch.isActive) {
        this.#watch.policy.reset();
        this.#watch.begin();
      } else if (this.#watch.isUp && this.#watch.running) {
        await this.#updates.apply(this.#watch.running, spec, place);
      } else this.#watch.skipDelay();
      return { up: this.#watch.isUp ? Promise.resolve() : this.#watch.untilUp() };
    });
    await up;
    return this.report();
  }

  /**
   * A newer spec for the container as it is: running, it goes on under the new one; stopped, it stays so. The spec is
   * kept only when all of it was applied; what was applied before a refusal is taken back.
   */
  async update(spec: ContainerSpec): Promise<ContainerState> {
    return this.#queue.run(async () => {
      const place = checkSpec(this.store, this.#spec, spec);
      const before = this.#spec;
      if (before === null) {
        throw new DrvsError('StateConflict', msg`DRVM ${this.drvmId} was never started on this node`, {
          hint: 'Call drvm.start with this spec.',
        });
      }
      this.#isUpdating = true;
      try {
        if (this.#watch.isActive) await this.#confinement.slice()?.reclaim?.(spec);
        if (this.#watch.isUp && this.#watch.running)
          await this.#updates.change(this.#watch.running, before, spec, place);
        if (!isDeepStrictEqual(before, spec)) this.store.setSpec(spec);
        this.#spec = spec;
      } finally {
        this.#isUpdating = false;
      }
      return this.report();
    });
  }

  /** A request for the certificate of its next key. The present one holds until a spec brings that certificate. */
  rekey(): Promise<string> {
    return this.#queue.run(() => {
      const [ring, place] = [this.store.key(), this.store.place()];
      if (ring === null || place === null || this.#spec === null) {
        throw new DrvsError('StateConflict', msg`DRVM ${this.drvmId} was never started on this node`, {
          hint: 'Start it with `drvs drvm start`.',
        });
      }
      const present = keyOf(ring, this.#spec.certificate);
      const next = present === newestKey(ring) ? present + newKey() : ring;
      this.store.setKey(next);
      this.store.handTo(this.#confinement.uid(place));
      return certificateRequest(newestKey(next), containerName(this.drvmId, place.index));
    });
  }

  /** Its files stay; drvm.start brings it back. */
  stop(graceMs: number): Promise<void> {
    return this.#queue.run(async () => {
      this.store.setWanted('stopped');
      await this.#end(graceMs);
      this.#watch.setState('stopped', 'stopped on request');
    });
  }

  /** Has the DRVM's primary save all programs; the container must be stopped next. @returns null when it does not run */
  suspend(params: SuspendParams): Promise<SuspendResult | null> {
    return this.#queue.run(() => this.#suspend(params));
  }

  /** @returns null when it was stopped already */
  suspendAndStop(timeoutMs: number): Promise<SuspendResult | null> {
    return this.#queue.run(async () => {
      const result = await this.#suspend({ timeoutMs, unlessIdle: false });
      if (result === null && this.store.wanted() === 'running') {
        throw new DrvsError(
          'StateConflict',
          msg`the container of the primary is not running: ${this.#watch.detail}`,
          {
            hint: 'Try again when the DRVM runs, or stop it instead.',
          },
        );
      }
      this.store.setWanted('stopped');
      await this.#end(FLUSH_MS);
      this.#watch.setState('stopped', 'suspended on request');
      return result;
    });
  }

  async #suspend(params: SuspendParams): Promise<SuspendResult | null> {
    await this.#watch.adopted();
    const running = this.#watch.running ?? (this.#watch.isActive ? null : this.#process.recorded());
    if (running === null || !isAlive(running.process)) return null;
    this.#watch.running = running;
    return this.#process.suspend(running, params);
  }

  /** Stops the process and leaves what is wanted as it is: the next agent starts it again. */
  park(graceMs: number, { isAlone = false } = {}): Promise<void> {
    return this.#queue.run(async () => {
      await this.#end(graceMs, isAlone);
      this.#watch.setState('stopped', 'stopped together with the agent');
    });
  }

  remove(): Promise<void> {
    return this.#queue.run(async () => {
      if (this.store.exists) this.store.setWanted('stopped');
      await this.#end(0);
      const place = this.store.place();
      if (place) await this.settings.ports.release(place.port);
      await this.store.remove();
      this.#watch.setState('stopped', 'removed');
    });
  }

  /** Stops supervising the container and leaves it running. */
  async leave(): Promise<void> {
    await this.#watch.end();
    this.#watch.running?.link?.peer.close('the agent is shutting down');
  }

  report(): ContainerState {
    const { state, detail, restarts, running } = this.#watch;
    return {
      drvmId: this.drvmId,
      generation: this.#spec?.generation ?? 0,
      state,
      ...textFields('detail', detail),
      restarts,
      version: (running ?? (state === 'starting' ? this.#process.recorded() : null))?.version,
      ...this.#usage.report(running, this.#spec?.index),
    };
  }

  /** Forwards a call, with body, chunks and cancellation in both directions. The caller sets the time limit. */
  async call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    const ending = hasTag(method, 'whileStopping') ? this.#ending : null;
    const link = (this.#watch.running ?? ending ?? (await this.#watch.adopted()))?.link;
    if (!link || link.peer.isClosed) {
      throw new DrvsError(
        'ContainerUnreachable',
        msg`DRVM ${this.drvmId} is not running on this node (${this.#watch.state}${this.#watch.detail && msg`: ${this.#watch.detail}`})`,
        { hint: 'Start it with `drvs drvm start`, or wait until it is back.' },
      );
    }
    try {
      const reply = await link.peer.call(method, params, {
        body: context.body,
        signal: context.signal,
        timeoutMs: Number.POSITIVE_INFINITY,
        onChunk: (chunk, body) => context.chunk(chunk, body),
      });
      if (method === 'container.status') this.#noteRecovery(reply.result);
      return withBody(reply.result, reply.body);
    } catch (error) {
      if (link.peer.isClosed && error instanceof DrvsError && error.code === 'NodeUnreachable') {
        throw new DrvsError(
          'ContainerUnreachable',
          msg`the container of DRVM ${this.drvmId} exited during ${method}; the outcome is unknown`,
          {
            hint: 'It is restarting. Check the current state, then try again.',
            details: error.details,
            cause: error,
          },
        );
      }
      throw error;
    }
  }

  /** Once the API has heard from a container that it runs, no later report may call it degraded from an older poll. */
  #noteRecovery(reported: unknown): void {
    if (this.#watch.state !== 'degraded' || this.#watch.running === null) return;
    const { data: status } = ContainerMethods['container.status'].result.safeParse(reported);
    if (status?.state !== 'running') return;
    this.#watch.running.status = status;
    this.#watch.note(status);
  }

  /**
   * A spec that came while the container was starting, or that the last agent kept and could not hand over. A container
   * that cannot take it goes on with the one it has: that is no reason to end a DRVM.
   */
  async #applySpec(running: Running, place: Place): Promise<void> {
    if (this.#isUpdating) return;
    try {
      this.#confinement.group()?.create();
      await this.#updates.apply(running, this.#spec as ContainerSpec, place);
    } catch (error) {
      this.settings.log.warn({ drvm: this.drvmId, err: error }, 'newer spec not applied yet');
      this.#watch.setState('degraded', msg`its newer spec cannot be applied: ${messageOf(error)}`);
    }
  }

  /** A spec that allows empty storage (of a new DRVM, or of a fresh start) must not outlive the start that it was for. */
  #keepStorage({ storage }: ContainerStatus): void {
    const spec = this.#spec as ContainerSpec;
    const version = storage?.version;
    if (!version || this.#isUpdating) return;
    if (spec.storage && version[0] < (spec.storage.reset?.lineage ?? Number.POSITIVE_INFINITY)) return;
    const kept = { ...spec, storage: { version } };
    try {
      this.store.setSpec(kept);
      this.#spec = kept;
    } catch (error) {
      this.settings.log.warn({ drvm: this.drvmId, err: error }, 'storage version not saved yet');
    }
  }

  /** Ends the watch and the process. */
  async #end(graceMs: number, isAlone = false): Promise<void> {
    await this.#watch.end();
    const running = this.#watch.running ?? this.#process.recorded();
    this.#watch.running = null;
    this.#ending = running;
    if (running)
      await this.#process.terminate(running, graceMs, (status) => this.#usage.recordLast(status), isAlone);
    this.#ending = null;
    if (this.store.exists) {
      await this.#watch.cleanUp();
      this.settings.devices.withdraw(this.drvmId, []);
    }
    await this.#confinement.remove();
  }
}
