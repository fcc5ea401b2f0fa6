import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import {
  type ContainerMethod,
  ContainerMethods,
  type ContainerSpec,
  type ContainerState,
  containerName,
  DrvsError,
  type RpcContext,
  type SuspendParams,
  type SuspendResult,
  withBody,
} from '@drvs/contracts';
import { unlessAborted } from '@drvs/drvmm-core/async';
import { bootId, isAlive, readStat } from '@drvs/dvos/host';
import { LoadMeter } from '../inventory/load-meter.js';
import { certificateRequest, newKey } from './certificate-request.js';
import { checkSpec } from './check-spec.js';
import { Confinement } from './confinement.js';
import type { ContainerStatus } from './container-link.js';
import { trimLog } from './container-log.js';
import { ContainerProcess, FLUSH_MS, POLL_MS, type Running } from './container-process.js';
import type { DrvmStore, Place } from './drvm-store.js';
import { keyOf, newestKey } from './key-ring.js';
import { RestartPolicy } from './restart-policy.js';
import type { SupervisorSettings } from './settings.js';
import { SpecUpdates } from './spec-updates.js';

/**
 * The container of one DRVM on this node.
 *
 *     stopped ──start──▶ starting ──up──▶ running ◀──▶ degraded
 *        ▲                  ▲  ▲             │
 *        │              delay  └──── died ───┘
 *        └──stop── from anywhere   (too often: failed, tried again after a long delay)
 *
 * While it is wanted, one *watch* (an async loop with an AbortSignal) owns the process: it adopts or launches it, looks
 * after it, and starts it again. start, stop and remove run one after another and first end the watch; so two of them
 * never act on the process at once. Ending the watch leaves the process alone: that is how an agent goes away.
 *
 * Invariants: at most one process per folder (strays are looked for by command line before each launch); a process is
 * only ever signalled by pid *and* start time; the spec on disk is the one the container runs under or will get.
 */

const STATUS_EVERY_MS = 2_000;
/** Without an answer for this long while its process lives, a container is taken for hung and killed. */
const HUNG_AFTER_MS = 45_000;
/** The limit instead for one that is running, or waiting for a CPU or the disk: its host may only be overloaded. */
const BUSY_HUNG_AFTER_MS = 300_000;

export class ContainerSupervisor {
  readonly #policy = new RestartPolicy();
  readonly #confinement: Confinement;
  readonly #process: ContainerProcess;
  readonly #updates: SpecUpdates;
  #spec: ContainerSpec | null;
  #state: ContainerState['state'] = 'stopped';
  #detail = '';
  #restarts = 0;
  #running: Running | null = null;
  /** The reattachment to a container that outlived the previous agent. Calls wait for it. */
  #adoption: Promise<Running | null> | null = null;
  /** What its process counted, also of one that has ended since: no byte is forgotten because it ended before a report. */
  #counted: Counted | null = null;
  #meter = new LoadMeter();
  #load: ContainerState['load'];
  #watch: { abort: AbortController; ended: Promise<void> } | null = null;
  /** Set while the watch waits before the next start. */
  #endDelay: (() => void) | null = null;
  /** start, update, stop and remove, one after another. */
  #turn: Promise<unknown> = Promise.resolve();
  /** While an update is being applied, the watch hands over nothing: its spec is the one before. */
  #isUpdating = false;
  /** Those who wait for the container to be up; told also of an attempt that failed. */
  #waiters: { up(): void; failed(error: DrvsError): void }[] = [];

  constructor(
    readonly store: DrvmStore,
    private readonly settings: SupervisorSettings,
  ) {
    this.#spec = store.spec();
    this.#confinement = new Confinement(store.drvmId, settings, () => this.#spec);
    this.#process = new ContainerProcess(
      store,
      settings,
      this.#confinement,
      () => this.#spec as ContainerSpec,
    );
    this.#updates = new SpecUpdates(store, settings.devices, this.#confinement, this.#process);
  }

  get drvmId(): string {
    return this.store.drvmId;
  }

  get spec(): ContainerSpec | null {
    return this.#spec;
  }

  /** Takes up what runs, or starts what should run. Called once, when the agent starts. */
  resume(): void {
    if (this.#spec && this.store.wanted() === 'running') this.#beginWatch();
  }

  async start(spec: ContainerSpec): Promise<ContainerState> {
    // The wait is outside the turn: a stop must not queue behind a start that takes long.
    const { up } = await this.#inTurn(async () => {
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
      if (this.#watch && this.#state === 'failed') await this.#endWatch();
      if (!this.#watch) {
        this.#policy.reset();
        this.#beginWatch();
      } else if (this.#isUp && this.#running) {
        await this.#updates.apply(this.#running, spec, place);
      } else this.#endDelay?.();
      return { up: this.#isUp ? Promise.resolve() : this.#untilUp() };
    });
    await up;
    return this.report();
  }

  /**
   * A newer spec for the container as it is: running, it goes on under the new one; stopped, it stays so. The spec is
   * kept only when all of it was applied; what was applied before a refusal is taken back.
   */
  async update(spec: ContainerSpec): Promise<ContainerState> {
    return this.#inTurn(async () => {
      const place = checkSpec(this.store, this.#spec, spec);
      const before = this.#spec;
      if (before === null) {
        throw new DrvsError('StateConflict', `DRVM ${this.drvmId} was never started on this node`, {
          hint: 'Call drvm.start with this spec.',
        });
      }
      this.#isUpdating = true;
      try {
        if (this.#isUp && this.#running) await this.#updates.change(this.#running, before, spec, place);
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
    return this.#inTurn(() => {
      const [ring, place] = [this.store.key(), this.store.place()];
      if (ring === null || place === null || this.#spec === null) {
        throw new DrvsError('StateConflict', `DRVM ${this.drvmId} was never started on this node`, {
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
    return this.#inTurn(async () => {
      this.store.setWanted('stopped');
      await this.#end(graceMs);
      this.#become('stopped', 'stopped on request');
    });
  }

  /** Has the DRVM's primary save all programs; the container must be stopped next. @returns null when it does not run */
  suspend(params: SuspendParams): Promise<SuspendResult | null> {
    return this.#inTurn(() => this.#suspend(params));
  }

  /** @returns null when it was stopped already */
  suspendAndStop(timeoutMs: number): Promise<SuspendResult | null> {
    return this.#inTurn(async () => {
      const result = await this.#suspend({ timeoutMs, unlessIdle: false });
      if (result === null && this.store.wanted() === 'running') {
        throw new DrvsError('StateConflict', `the container of the primary is not running: ${this.#detail}`, {
          hint: 'Try again when the DRVM runs, or stop it instead.',
        });
      }
      this.store.setWanted('stopped');
      await this.#end(FLUSH_MS);
      this.#become('stopped', 'suspended on request');
      return result;
    });
  }

  async #suspend(params: SuspendParams): Promise<SuspendResult | null> {
    await this.#adoption?.catch(() => null);
    const running = this.#running ?? (this.#watch === null ? this.#leftRunning() : null);
    if (running === null || !isAlive(running.process)) return null;
    this.#running = running;
    return this.#process.suspend(running, params);
  }

  /** What an earlier agent has started. */
  #leftRunning(): Running | null {
    const runtime = this.store.exists ? this.store.runtime(bootId()) : null;
    return runtime && { ...runtime, startedAtMs: 0, link: null, status: null, applied: null, exit: null };
  }

  /** Stops the process and leaves what is wanted as it is: the next agent starts it again. */
  park(graceMs: number): Promise<void> {
    return this.#inTurn(async () => {
      await this.#end(graceMs);
      this.#become('stopped', 'stopped together with the agent');
    });
  }

  remove(): Promise<void> {
    return this.#inTurn(async () => {
      if (this.store.exists) this.store.setWanted('stopped');
      await this.#end(0);
      const place = this.store.place();
      if (place) await this.settings.ports.release(place.port);
      await this.store.remove();
      this.#become('stopped', 'removed');
    });
  }

  /** Stops looking after the container and leaves it running. */
  async leave(): Promise<void> {
    await this.#endWatch();
    this.#running?.link?.peer.close('the agent is shutting down');
  }

  report(): ContainerState {
    const running = this.#running;
    const stat = running ? readStat(running.process.pid) : null;
    const taskBytes = running ? this.#confinement.slice()?.guestMemoryBytes : undefined;
    return {
      drvmId: this.drvmId,
      generation: this.#spec?.generation ?? 0,
      state: this.#state,
      detail: this.#detail,
      osPid: running?.process.pid ?? null,
      // The group's figure goes on over restarts of the process.
      cpuMs: this.#confinement.group()?.usage().cpuMs ?? stat?.cpuMs ?? 0,
      residentBytes: (stat?.residentBytes ?? 0) + (taskBytes ?? 0),
      guestMemoryBytes: taskBytes ?? running?.status?.guestMemoryBytes ?? 0,
      processes: running?.status?.processes ?? 0,
      restarts: this.#restarts,
      version: (running ?? (this.#state === 'starting' ? this.#leftRunning() : null))?.version,
      ...this.#counted,
      ...(running && { load: this.#load }),
      pressure: running ? (this.#confinement.group()?.pressure() ?? null) : null,
      isolation: running
        ? [running.isolation, ...(this.#confinement.slice()?.describeLimits() ?? [])].join(', ')
        : '',
      home: running?.status?.home ?? null,
      // The other containers only repeat what home has told them.
      storage:
        running?.status?.home.index === this.#spec?.index || running?.status?.storage?.isLost
          ? running?.status?.storage
          : undefined,
      inStep: running?.status?.followers?.indexes ?? null,
      quorum: running?.status?.followers?.quorum,
      replicaError: running?.status?.followers?.detail,
      failingCheckpoints: running?.status?.failingCheckpoints,
    };
  }

  /** Hands a call on, with body, chunks and cancellation in both directions. The caller sets the time limit. */
  async call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    const link = (this.#running ?? (await this.#adoption?.catch(() => null)))?.link;
    if (!link || link.peer.isClosed) {
      throw new DrvsError(
        'ContainerUnreachable',
        `DRVM ${this.drvmId} is not running on this node (${this.#state}${this.#detail && `: ${this.#detail}`})`,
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
          `the container of DRVM ${this.drvmId} exited during ${method}; the outcome is unknown`,
          { hint: 'It is restarting. Check the current state, then try again.', cause: error },
        );
      }
      throw error;
    }
  }

  /** Once the API has heard from a container that it runs, no later report may call it degraded from an older poll. */
  #noteRecovery(reported: unknown): void {
    if (this.#state !== 'degraded' || this.#running === null) return;
    const { data: status } = ContainerMethods['container.status'].result.safeParse(reported);
    if (status?.state !== 'running') return;
    this.#running.status = status;
    this.#note(status);
  }

  get #isUp(): boolean {
    return this.#state === 'running' || this.#state === 'degraded';
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(work);
    this.#turn = result.catch(() => {});
    return result;
  }

  #become(state: ContainerState['state'], detail: string): void {
    this.#state = state;
    this.#detail = detail;
  }

  /**
   * A spec that came while the container was starting, or that the last agent kept and could not hand over. A container
   * that cannot take it goes on with the one it has: that is no reason to end a DRVM.
   */
  async #handOver(running: Running, place: Place): Promise<void> {
    if (this.#isUpdating) return;
    try {
      this.#confinement.group()?.create();
      await this.#updates.apply(running, this.#spec as ContainerSpec, place);
    } catch (error) {
      this.settings.log.warn({ drvm: this.drvmId, err: error }, 'newer spec not applied yet');
      this.#become('degraded', `its newer spec cannot be applied: ${(error as Error).message}`);
    }
  }

  #untilUp(): Promise<void> {
    return new Promise((resolve, reject) => this.#waiters.push({ up: resolve, failed: reject }));
  }

  #tellWaiters(error: DrvsError | null): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) error === null ? waiter.up() : waiter.failed(error);
  }

  #beginWatch(): void {
    const abort = new AbortController();
    this.#become('starting', '');
    const ended = this.#supervise(abort.signal).catch((error: unknown) => {
      if (abort.signal.aborted) return;
      // The loop handles what can fail; this is a defect of the agent. It must not take other DRVMs with it.
      this.settings.log.error({ drvm: this.drvmId, err: error }, 'container supervision failed');
      this.#become('failed', `the agent failed: ${(error as Error).message}`);
      this.#tellWaiters(DrvsError.from(error));
      this.#watch = null;
    });
    this.#watch = { abort, ended };
  }

  async #endWatch(): Promise<void> {
    const watch = this.#watch;
    this.#watch = null;
    watch?.abort.abort();
    await watch?.ended;
    this.#tellWaiters(new DrvsError('Cancelled', 'the container was stopped while starting'));
  }

  /** The watch. Returns only when aborted. */
  async #supervise(aborted: AbortSignal): Promise<void> {
    let isFirst = true;
    while (!aborted.aborted) {
      const beganAt = performance.now();
      let end: string;
      try {
        this.#adoption = isFirst ? this.#process.adopt(aborted) : null;
        this.#running = (await this.#adoption) ?? (await this.#launch(aborted));
        isFirst = false;
        end = await this.#monitor(this.#running, aborted);
      } catch (error) {
        if (aborted.aborted) return;
        end = (error as Error).message;
      }
      if (aborted.aborted) return;
      this.#running?.link?.peer.close('the container has exited');
      this.#running = null;
      await this.#process.killStrays();
      await this.#closeSlice();
      this.store.clearRuntime();
      this.#restarts++;
      isFirst = false;
      const { delayMs, hasGivenUp } = this.#policy.died(performance.now() - beganAt);
      const again = `restarting in ${Math.ceil(delayMs / 1_000)} s`;
      this.settings.log.warn({ drvm: this.drvmId, end, delayMs }, 'container exited');
      this.#become(
        hasGivenUp ? 'failed' : 'starting',
        hasGivenUp ? `${end}; too many failures, ${again}` : `${end}; ${again}`,
      );
      this.#tellWaiters(new DrvsError('ContainerUnreachable', `DRVM ${this.drvmId} did not start: ${end}`));
      await this.#delay(delayMs, aborted);
    }
  }

  async #launch(aborted: AbortSignal): Promise<Running> {
    const slice = this.#confinement.slice();
    if (slice) {
      this.#become('starting', 'fetching its programs and its image');
      await this.#closeSlice();
      // Outside the semaphore and the start timeout, as a download can take minutes.
      await unlessAborted(slice.prepare(this.#spec as ContainerSpec), aborted);
    }
    return this.settings.starts.run(() => {
      this.#become('starting', 'the container is starting');
      return this.#process.launch(aborted);
    }, aborted);
  }

  /** Tasks do not outlive their supervisor. The next launch tries again, and fails while one is left. */
  async #closeSlice(): Promise<void> {
    try {
      await this.#confinement.slice()?.close();
    } catch (error) {
      this.settings.log.warn({ drvm: this.drvmId, err: error }, 'tasks not removed yet');
    }
  }

  /** Ends early when a start is asked for. */
  async #delay(delayMs: number, aborted: AbortSignal): Promise<void> {
    const asked = new AbortController();
    this.#endDelay = () => asked.abort();
    await sleep(delayMs, undefined, { signal: AbortSignal.any([aborted, asked.signal]) }).catch(() => {});
    this.#endDelay = null;
  }

  /** Looks after a container that is up. @returns why it ended. */
  async #monitor(running: Running, aborted: AbortSignal): Promise<string> {
    const place = this.store.place() as Place;
    const memoryKills = this.#confinement.processGroup()?.usage().memoryKills ?? 0;
    let answeredAt = performance.now();
    let busyAt = answeredAt;
    let wake: () => void = () => {};
    this.#note(running.status as ContainerStatus);
    await this.#handOver(running, place);
    this.#tellWaiters(null);
    running.link?.peer.onClosed(() => wake());
    while (!aborted.aborted) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, STATUS_EVERY_MS);
        wake = () => {
          clearTimeout(timer);
          resolve();
        };
        aborted.addEventListener('abort', wake, { once: true });
        if (running.link?.peer.isClosed) setTimeout(wake, POLL_MS);
      });
      aborted.removeEventListener('abort', wake);
      if (aborted.aborted) break;
      if (!isAlive(running.process)) return this.#process.explainDeath(running, memoryKills);
      try {
        if (!running.link || running.link.peer.isClosed) {
          running.link = await this.#process.openLink(running);
          running.link.peer.onClosed(() => wake());
        }
        running.status = await running.link.status();
        answeredAt = performance.now();
        this.#note(running.status);
        await this.#handOver(running, place);
      } catch (error) {
        const silentMs = performance.now() - answeredAt;
        const stat = readStat(running.process.pid);
        if (stat?.state === 'R' || stat?.state === 'D') busyAt = performance.now();
        const idleMs = Math.min(silentMs, performance.now() - busyAt);
        if (idleMs > HUNG_AFTER_MS || silentMs > BUSY_HUNG_AFTER_MS) {
          await this.#process.kill(running);
          return `it did not respond for ${Math.round(silentMs / 1_000)} s (${(error as Error).message}) and was killed`;
        }
        if (isAlive(running.process)) {
          this.#become('degraded', `it is not responding: ${(error as Error).message}`);
        }
      }
      trimLog(this.store.folder.log);
    }
    return 'no longer supervised';
  }

  #note(reported: ContainerStatus): void {
    const status = this.#withTasks(reported);
    if (status.incarnation !== this.#counted?.incarnation) this.#meter = new LoadMeter();
    this.#load = this.#meter.measure(
      status,
      (this.#spec as ContainerSpec).limits.cpuMilli,
      performance.now(),
    );
    this.#keepStorage(status);
    this.#count(status);
    const isUp = status.state === 'running';
    this.#become(isUp ? 'running' : 'degraded', isUp ? '' : status.detail || status.state);
  }

  /** A supervisor counts neither its tasks' CPU time nor their traffic. */
  #withTasks(status: ContainerStatus): ContainerStatus {
    const slice = this.#confinement.slice();
    if (slice === null) return status;
    const { sentBytes, receivedBytes, trouble } = slice.networkStatus();
    const { network } = status;
    return {
      ...status,
      ...(trouble !== null && status.state === 'running' && { state: 'degraded', detail: trouble }),
      cpuMs: this.#confinement.group()?.usage().cpuMs ?? status.cpuMs,
      network: {
        ...network,
        sentBytes: network.sentBytes + sentBytes,
        receivedBytes: network.receivedBytes + receivedBytes,
      },
    };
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

  #count({ incarnation, disk, network, refused }: ContainerStatus): void {
    const { receivedBytes, sentBytes } = network;
    this.#counted = {
      incarnation,
      countedAtMs: performance.now(),
      io: disk,
      network: { receivedBytes, sentBytes },
      refused,
    };
  }

  /** Ends the watch and the process: asked first, then told, then killed. */
  async #end(graceMs: number): Promise<void> {
    await this.#endWatch();
    const running = this.#running ?? this.#leftRunning();
    this.#running = null;
    if (running)
      await this.#process.terminate(running, graceMs, (status) => this.#count(this.#withTasks(status)));
    if (this.store.exists) {
      await this.#process.killStrays();
      await this.#closeSlice();
      this.store.clearRuntime();
      this.settings.devices.withdraw(this.drvmId, []);
    }
    await this.#confinement.remove();
  }
}

type Counted = Required<Pick<ContainerState, 'incarnation' | 'countedAtMs' | 'io' | 'network' | 'refused'>>;
