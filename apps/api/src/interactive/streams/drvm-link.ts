import { setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type ContainerMethod,
  DrvsError,
  type ErrorCode,
  msg,
  type RpcCallOptions,
  requireFeature,
  StartProgressView,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import type { ContainerParams, ContainerResult, Reply } from '../../cluster/agents/agent-link.js';
import { FirstUse, isUp } from '../../drvms/lifecycle/first-use.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import type { DrvmRow } from '../../drvms/state/drvm-view.js';
import { personOf } from '../../drvms/state/person.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';

const RETRY_MS = 200;
/** For the DRVM to respond again, while it should be running. */
const GIVE_UP_MS = 120_000;
const SUSPENDED_POLL_MS = 2_000;
const WAIT_IN_LINE_MS = 1_000;
/** Longer than a task's start, and than any call waits by design. */
const CALL_TIMEOUT_MS = 160_000;
const TRANSIENT: ReadonlySet<ErrorCode> = new Set([
  'NodeUnreachable',
  'ContainerUnreachable',
  'OperationUnderWay',
]);

/** One person's use of a DRVM over time. Its calls follow the primary, and wait while the DRVM is suspended. */
export class DrvmLink {
  #waking: Promise<void> | undefined;
  #refreshing: Promise<void> | undefined;
  /** The person has done something that has not reached the DRVM yet. */
  #isWanted = false;

  constructor(
    private readonly links: DrvmLinks,
    readonly actor: Actor,
    public drvm: DrvmRow,
    /** Aborted when the use ends. */
    readonly signal: AbortSignal,
  ) {
    setMaxListeners(0, signal);
  }

  get user(): string {
    return personOf(this.actor);
  }

  /** The person has done something. That keeps the DRVM awake, or resumes it if a call is waiting. */
  noteActivity(): void {
    this.#isWanted = true;
    this.links.primary.activity.note(this.drvm.id);
  }

  /** As `noteActivity`, for bytes that come from the DRVM. */
  noteDownload(): void {
    this.links.primary.activity.note(this.drvm.id);
  }

  /** Resolves when the DRVM runs. */
  wake(onProgress: (progress: StartProgressView) => void = () => {}): Promise<void> {
    const run = async (): Promise<void> => {
      for (await this.refresh(); !isUp(this.drvm); await this.refresh()) {
        const progress = await this.links.firstUse.advance(this.actor, this.drvm);
        onProgress(progress);
        if (progress.state !== 'ready') await delay(WAIT_IN_LINE_MS, undefined, { signal: this.signal });
      }
    };
    this.#waking ??= run().finally(() => {
      this.#waking = undefined;
    });
    return this.#waking;
  }

  /** Those who ask meanwhile share the result. */
  refresh(afterMs = 0): Promise<void> {
    const read = async (): Promise<void> => {
      this.drvm = await this.links.primary.find(this.actor, this.drvm.id, 'use');
    };
    if (afterMs === 0) return read();
    this.#refreshing ??= delay(afterMs)
      .then(read)
      .finally(() => {
        this.#refreshing = undefined;
      });
    return this.#refreshing;
  }

  /** For a call that can be repeated. */
  async call<M extends ContainerMethod>(
    method: M,
    params: ContainerParams<M>,
    { body, signal = this.signal }: Pick<RpcCallOptions, 'body' | 'signal'> = {},
  ): Promise<Reply<ContainerResult<M>>> {
    for (let deadline: Deadline | undefined; ; ) {
      signal.throwIfAborted();
      const asked = this.drvm;
      try {
        const reply = await this.links.primary.call(asked, method, params, {
          body,
          signal,
          timeoutMs: CALL_TIMEOUT_MS,
        });
        if (method !== 'stream.read') this.#isWanted = false;
        return reply;
      } catch (error) {
        signal.throwIfAborted();
        deadline ??= new Deadline(GIVE_UP_MS);
        await this.refresh();
        if (this.drvm.suspendedAt !== null) {
          await this.#untilResumed(signal);
          deadline = undefined;
        } else if (!isUp(this.drvm)) throw hasStopped(this.drvm);
        else if (deadline.hasPassed || !isWorthRepeating(error, asked, this.drvm)) throw error;
        else await delay(RETRY_MS, undefined, { signal });
      }
    }
  }

  /** For a use that is ending. The primary also closes abandoned streams by itself. */
  close(stream: string): void {
    this.links.primary.call(this.drvm, 'stream.close', { stream }).catch(() => {});
  }

  async #untilResumed(signal: AbortSignal): Promise<void> {
    while (this.drvm.suspendedAt !== null) {
      signal.throwIfAborted();
      if (this.#isWanted && !isUp(this.drvm)) await this.wake();
      else await this.refresh(SUSPENDED_POLL_MS);
    }
  }
}

function isWorthRepeating(error: unknown, asked: DrvmRow, now: DrvmRow): boolean {
  const { code, details } = DrvsError.from(error);
  const hasChanged = asked.homeIndex !== now.homeIndex || !isUp(asked);
  return hasChanged || TRANSIENT.has(code) || details?.reason === 'suspended';
}

export const hasStopped = ({ name }: DrvmRow): DrvsError =>
  new DrvsError('StateConflict', msg`${name} was stopped, which ended its programs`, {
    hint: '`drvs events` shows why.',
  });

@Injectable()
export class DrvmLinks {
  constructor(
    readonly primary: PrimaryService,
    readonly firstUse: FirstUse,
  ) {}

  /** @throws DrvsError unless the actor may use the DRVM, and its kind has logins */
  async open(actor: Actor, reference: string, signal: AbortSignal): Promise<DrvmLink> {
    requirePermission(actor, 'process:write');
    const drvm = await this.primary.find(actor, reference, 'use');
    requireFeature(drvm.dvos, 'logins');
    return new DrvmLink(this, actor, drvm, signal);
  }
}
