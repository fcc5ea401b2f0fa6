import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import type { PrimarySeat } from '../primary/seat.js';
import type { SwitchoverHost } from './host.js';

/** For users' requests in progress, in each attempt. */
const QUIET_TIMEOUT_MS = 1_000;
const MAX_ATTEMPTS = 30;
export const RETRY_MS = 200;
/** For the replies that servers owe before they restart. */
const REPLIES_TIMEOUT_MS = 100;
const BARRIER_TIMEOUT_MS = 3_000;
export const POLL_MS = 2;

/** Holds requests and system calls at the primary, so that its state can be copied, saved or replaced. */
export class Freeze {
  #gate: PromiseWithResolvers<void> | null = null;
  /** The last round of a copy is in progress. */
  isPacking = false;
  isClosed = false;

  constructor(private readonly host: Pick<SwitchoverHost, 'ipc' | 'seat' | 'thawed'>) {}

  get isOn(): boolean {
    return this.#gate !== null;
  }

  /** Requests about the whole DRVM wait for this before they begin. */
  async passGate(): Promise<void> {
    while (this.#gate !== null) await this.#gate.promise;
  }

  /**
   * Waits until no user's request is in progress, guests' calls are held, and every reply has arrived.
   * @throws DrvsError when that state is not reached; then everything continues
   */
  async begin(seat: PrimarySeat, holder: { disturbed: string | null }, signal?: AbortSignal): Promise<void> {
    const { ipc } = this.host;
    for (let attempt = 1; attempt <= MAX_ATTEMPTS && !this.isClosed; attempt++) {
      signal?.throwIfAborted();
      this.#gate = Promise.withResolvers();
      holder.disturbed = null;
      if (await holdsWithin(QUIET_TIMEOUT_MS, () => seat.primary.isQuiet)) {
        ipc.primaryChange.pauseServers();
        seat.storage.vfs.putBackWaiting();
        seat.storage.ds.putBackWaiting();
        seat.pm.putBackWaiting();
        const hasReplied = await holdsWithin(
          BARRIER_TIMEOUT_MS,
          () => ipc.primaryChange.owedByServers() === 0,
        );
        // Twice: a reply whose receiver has migrated returns here, and is forwarded between the two.
        if (hasReplied && seat.primary.isQuiet && (await this.#barrier()) && (await this.#barrier())) {
          if (holder.disturbed === null) return;
        }
      }
      this.thaw();
      await sleep(RETRY_MS);
    }
    throw new DrvsError(
      'OperationUnderWay',
      holder.disturbed ?? "the DRVM's requests in progress did not finish in time",
      { hint: 'Wait until process starts and migrations have finished, then try again.' },
    );
  }

  /** For servers that may hang. `handBack` requeues their blocked callers. @returns whether users' requests have finished */
  async force(handBack: () => void): Promise<boolean> {
    const { ipc, seat } = this.host;
    this.#gate = Promise.withResolvers();
    ipc.primaryChange.pauseServers();
    const isQuiet = await holdsWithin(QUIET_TIMEOUT_MS, () => seat()!.primary.isQuiet);
    handBack();
    await holdsWithin(REPLIES_TIMEOUT_MS, () => ipc.primaryChange.owedByServers() === 0);
    return isQuiet;
  }

  thaw(): void {
    if (this.#gate === null) return;
    this.host.ipc.primaryChange.resumeServers();
    this.openGate();
    this.host.thawed();
  }

  /** Lets requests continue, but not the servers. */
  openGate(): void {
    this.isPacking = false;
    this.#gate?.resolve();
    this.#gate = null;
  }

  #barrier(): Promise<boolean> {
    let isReached = false;
    this.host.ipc.primaryChange.barrier(() => {
      isReached = true;
    });
    return holdsWithin(BARRIER_TIMEOUT_MS, () => isReached);
  }
}

const holdsWithin = async (timeoutMs: number, check: () => boolean): Promise<boolean> =>
  (await poll(check, { timeoutMs, intervalMs: POLL_MS })) ?? false;
