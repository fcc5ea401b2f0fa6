import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ContainerSpec,
  type ContainerState,
  DrvsError,
  type Localizable,
  messageOf,
  msg,
  reviveMessage,
} from '@drvs/contracts';
import { unlessAborted } from '@drvs/drvmm-core/async';
import { isAlive, readStat } from '@drvs/dvos/host';
import type { Confinement } from './confinement.js';
import { type ContainerStatus, STATUS_TIMEOUT_MS } from './container-link.js';
import { trimLog } from './container-log.js';
import { type ContainerProcess, POLL_MS, type Running } from './container-process.js';
import type { DrvmStore, Place } from './drvm-store.js';
import { RestartPolicy } from './restart-policy.js';
import type { SupervisorSettings } from './settings.js';

const STATUS_EVERY_MS = 2_000;
/** A container whose process lives but does not respond for this long is killed. */
const HUNG_AFTER_MS = 45_000;
/** The limit instead for one that is running, or waiting for a CPU or the disk: its host may only be overloaded. */
const BUSY_HUNG_AFTER_MS = 300_000;

export interface WatchOwner {
  spec(): ContainerSpec;
  /** @returns the status that decides the container's state */
  onStatus(reported: ContainerStatus): ContainerStatus;
  /** After each poll. It must not reject. */
  applySpec(running: Running, place: Place): Promise<void>;
}

/**
 * The loop that keeps a container running: it adopts or launches the process, polls it, and restarts it.
 *
 *     stopped ──begin──▶ starting ──up──▶ running ◀──▶ degraded
 *                           ▲  ▲             │
 *                       delay  └──── died ───┘  (too often: failed, tried again after a long delay)
 */
export class ContainerWatch {
  readonly policy = new RestartPolicy();
  state: ContainerState['state'] = 'stopped';
  detail: Localizable = '';
  restarts = 0;
  running: Running | null = null;
  /** The reattachment to a container that outlived the previous agent. */
  #adoption: Promise<Running | null> | null = null;
  #loop: { abort: AbortController; ended: Promise<void> } | null = null;
  /** Set during the delay before the next start. */
  #endDelay: (() => void) | null = null;
  #waiters: { up(): void; failed(error: DrvsError): void }[] = [];

  constructor(
    private readonly store: DrvmStore,
    private readonly settings: SupervisorSettings,
    private readonly confinement: Confinement,
    private readonly process: ContainerProcess,
    private readonly owner: WatchOwner,
  ) {}

  get isActive(): boolean {
    return this.#loop !== null;
  }

  get isUp(): boolean {
    return this.state === 'running' || this.state === 'degraded';
  }

  setState(state: ContainerState['state'], detail: Localizable): void {
    this.state = state;
    this.detail = detail;
  }

  note(reported: ContainerStatus): void {
    const { state, detail, detailText } = this.owner.onStatus(reported);
    if (state === 'running') this.setState('running', '');
    else this.setState('degraded', reviveMessage(detail, detailText) || state);
  }

  /** Waits for an adoption that is in progress. */
  async adopted(): Promise<Running | null> {
    return (await this.#adoption?.catch(() => null)) ?? null;
  }

  skipDelay(): void {
    this.#endDelay?.();
  }

  /** Removes what is left of a process that has exited. */
  async cleanUp(isRestart = false): Promise<void> {
    await this.process.killStrays();
    await this.#closeSlice(isRestart);
    this.store.clearRuntime();
  }

  /** Rejects when the next attempt to start fails. */
  untilUp(): Promise<void> {
    return new Promise((resolve, reject) => this.#waiters.push({ up: resolve, failed: reject }));
  }

  #settleWaiters(error: DrvsError | null): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) error === null ? waiter.up() : waiter.failed(error);
  }

  begin(): void {
    const abort = new AbortController();
    this.setState('starting', '');
    const ended = this.#supervise(abort.signal).catch((error: unknown) => {
      if (abort.signal.aborted) return;
      // The loop handles what can fail; this is a defect of the agent. It must not take other DRVMs with it.
      this.settings.log.error({ drvm: this.store.drvmId, err: error }, 'container supervision failed');
      this.setState('failed', msg`the agent failed: ${messageOf(error)}`);
      this.#settleWaiters(DrvsError.from(error));
      this.#loop = null;
    });
    this.#loop = { abort, ended };
  }

  /** Leaves the process alone, so that it can outlive the agent. */
  async end(): Promise<void> {
    const loop = this.#loop;
    this.#loop = null;
    loop?.abort.abort();
    await loop?.ended;
    this.#settleWaiters(new DrvsError('Cancelled', 'the container was stopped while starting'));
  }

  /** Returns only when aborted. */
  async #supervise(aborted: AbortSignal): Promise<void> {
    let isFirst = true;
    while (!aborted.aborted) {
      const beganAt = performance.now();
      let end: Localizable;
      try {
        this.#adoption = isFirst ? this.process.adopt(aborted) : null;
        this.running = (await this.#adoption) ?? (await this.#launch(aborted));
        end = await this.#monitor(this.running, aborted);
      } catch (error) {
        if (aborted.aborted) return;
        end = messageOf(error);
      }
      if (aborted.aborted) return;
      this.running?.link?.peer.close('the container has exited');
      this.running = null;
      await this.cleanUp(true);
      this.restarts++;
      isFirst = false;
      const { delayMs, hasGivenUp } = this.policy.died(performance.now() - beganAt);
      const again = msg`restarting in ${Math.ceil(delayMs / 1_000)} s`;
      this.settings.log.warn({ drvm: this.store.drvmId, end: String(end), delayMs }, 'container exited');
      this.setState(
        hasGivenUp ? 'failed' : 'starting',
        hasGivenUp ? msg`${end}; too many failures, ${again}` : msg`${end}; ${again}`,
      );
      this.#settleWaiters(
        new DrvsError('ContainerUnreachable', msg`DRVM ${this.store.drvmId} did not start: ${end}`),
      );
      await this.#delay(delayMs, aborted);
    }
  }

  async #launch(aborted: AbortSignal): Promise<Running> {
    const slice = this.confinement.slice();
    if (slice) {
      this.setState('starting', 'fetching its programs and its image');
      await this.#closeSlice(true);
      // Outside the semaphore and the start timeout, as a download can take minutes.
      await unlessAborted(slice.prepare(this.owner.spec()), aborted);
    }
    return this.settings.starts.run(() => {
      this.setState('starting', 'the container is starting');
      return this.process.launch(aborted);
    }, aborted);
  }

  /** Tasks do not outlive their container. The next launch tries again, and fails while one is left. */
  async #closeSlice(isRestart: boolean): Promise<void> {
    if (isRestart && this.confinement.slice()?.outlivesContainer) return;
    try {
      await this.confinement.slice()?.close();
    } catch (error) {
      this.settings.log.warn({ drvm: this.store.drvmId, err: error }, 'tasks not removed yet');
    }
  }

  async #delay(delayMs: number, aborted: AbortSignal): Promise<void> {
    const asked = new AbortController();
    this.#endDelay = () => asked.abort();
    await sleep(delayMs, undefined, { signal: AbortSignal.any([aborted, asked.signal]) }).catch(() => {});
    this.#endDelay = null;
  }

  /** Polls a container that is up. @returns why it ended. */
  async #monitor(running: Running, aborted: AbortSignal): Promise<Localizable> {
    const place = this.store.place() as Place;
    const memoryKills = this.confinement.processGroup()?.usage().memoryKills ?? 0;
    let [silentMs, idleMs] = [0, 0];
    let wake: () => void = () => {};
    this.note(running.status as ContainerStatus);
    await this.owner.applySpec(running, place);
    this.#settleWaiters(null);
    running.link?.peer.onClosed(() => wake());
    while (!aborted.aborted) {
      const beganAt = performance.now();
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
      if (!isAlive(running.process)) return this.process.explainDeath(running, memoryKills);
      try {
        if (!running.link || running.link.peer.isClosed) {
          running.link = await this.process.openLink(running);
          running.link.peer.onClosed(() => wake());
        }
        running.status = await running.link.status();
        [silentMs, idleMs] = [0, 0];
        this.note(running.status);
        await this.owner.applySpec(running, place);
      } catch (error) {
        // If a poll took longer than its limit, the agent itself was stalled, and the response may be waiting unread.
        const pollMs = Math.min(performance.now() - beganAt, STATUS_EVERY_MS + STATUS_TIMEOUT_MS);
        const stat = readStat(running.process.pid);
        silentMs += pollMs;
        idleMs = stat?.state === 'R' || stat?.state === 'D' ? 0 : idleMs + pollMs;
        if (idleMs > HUNG_AFTER_MS || silentMs > BUSY_HUNG_AFTER_MS) {
          await this.process.kill(running);
          return msg`it did not respond for ${Math.round(silentMs / 1_000)} s (${messageOf(error)}) and was killed`;
        }
        if (isAlive(running.process)) {
          this.setState('degraded', msg`it is not responding: ${messageOf(error)}`);
        }
      }
      trimLog(this.store.folder.log);
    }
    return 'no longer supervised';
  }
}
