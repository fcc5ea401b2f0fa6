import { setTimeout as delay } from 'node:timers/promises';
import {
  ContainerMethods,
  DrvsError,
  type ErrorCode,
  msg,
  type RpcCallOptions,
  type RpcReply,
  type StartProgressView,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { ContainerParams, ContainerResult, Reply } from '../cluster/agents/agent-link.js';
import type { DrvmFacts, SessionMethod } from './protocol.js';

const RETRY_MS = 200;
/** For the DRVM to respond again, while it should be running. */
const GIVE_UP_MS = 120_000;
const CLOSE_WITHIN_MS = 5_000;
const SUSPENDED_POLL_MS = 2_000;
/** While a call is open for longer, the gateway asks this often whether the primary's node is down. */
const SLOW_CALL_MS = 3_000;
/** While a person types, the gateway asks this often whether their class is ending. */
const CLASS_CHECK_MS = 30_000;
/** By this time after a class, a DRVM has got room of its own if there is any. */
const CLASS_SETTLED_MS = 10_000;
const WAIT_IN_LINE_MS = 1_000;
/** Longer than a task's start, and than any call waits by design. */
const CALL_TIMEOUT_MS = 160_000;
const TRANSIENT: ReadonlySet<ErrorCode> = new Set([
  'NodeUnreachable',
  'ContainerUnreachable',
  'OperationUnderWay',
]);

/** A DRVM that one person is authorized to use. */
export interface DrvmAccess {
  readonly user: string;
  /** As of the last `refresh`. */
  readonly drvm: DrvmFacts;
  refresh(): Promise<void>;
  advanceStart(): Promise<StartProgressView>;
  noteActivity(): void;
  /** One attempt, at the primary. */
  call(method: SessionMethod, params: object, options: RpcCallOptions): Promise<RpcReply>;
}

/** One person's use of a DRVM over time. Its calls follow the primary, and wait while the DRVM is suspended. */
export class DrvmLink {
  #waking: Promise<void> | undefined;
  #refreshing: Promise<void> | undefined;
  /** The person has done something that has not reached the DRVM yet. */
  #isWanted = false;
  #nextClassCheck: Deadline | undefined;
  #classCheckedAt = 0;
  /** Each gets the progress of a start, whichever call has caused it. */
  readonly startWatchers = new Set<(progress: StartProgressView) => void>();

  constructor(
    private readonly access: DrvmAccess,
    /** Aborted when the use ends. */
    readonly signal: AbortSignal,
  ) {}

  get user(): string {
    return this.access.user;
  }

  get drvm(): DrvmFacts {
    return this.access.drvm;
  }

  /** The person has done something. That keeps the DRVM awake, or resumes it if a call is waiting. */
  noteActivity(): void {
    this.#isWanted = true;
    this.access.noteActivity();
  }

  /** As `noteActivity`, for bytes that come from the DRVM. */
  noteDownload(): void {
    this.access.noteActivity();
  }

  /** Resolves when the DRVM runs. */
  wake(): Promise<void> {
    const run = async (): Promise<void> => {
      for (await this.refresh(); !this.drvm.isUp; await this.refresh()) {
        const progress = await this.access.advanceStart();
        for (const watcher of this.startWatchers) watcher(progress);
        if (progress.state !== 'ready') await delay(WAIT_IN_LINE_MS, undefined, { signal: this.signal });
      }
    };
    this.#waking ??= run().finally(() => {
      this.#waking = undefined;
    });
    return this.#waking;
  }

  /** @returns the minutes until the DRVM's class ends, if that is near; 0 once it has ended and left the DRVM no room */
  async minutesOfClass(): Promise<number | undefined> {
    if (this.#nextClassCheck?.hasPassed !== false) {
      this.#nextClassCheck = new Deadline(CLASS_CHECK_MS);
      await this.refresh();
      this.#classCheckedAt = Date.now();
    }
    const { classEndsAt } = this.drvm;
    if (classEndsAt === undefined) return undefined;
    if (this.#classCheckedAt > classEndsAt + CLASS_SETTLED_MS) return 0;
    return Math.max(1, Math.ceil((classEndsAt - Date.now()) / 60_000));
  }

  /** Those who ask meanwhile share the result. */
  refresh(afterMs = 0): Promise<void> {
    const read = (): Promise<void> => this.access.refresh();
    if (afterMs === 0) return read();
    this.#refreshing ??= delay(afterMs)
      .then(read)
      .finally(() => {
        this.#refreshing = undefined;
      });
    return this.#refreshing;
  }

  /** For a call that can be repeated. */
  async call<M extends SessionMethod>(
    method: M,
    params: ContainerParams<M>,
    { body, signal = this.signal }: Pick<RpcCallOptions, 'body' | 'signal'> = {},
  ): Promise<Reply<ContainerResult<M>>> {
    for (let deadline: Deadline | undefined; ;) {
      signal.throwIfAborted();
      const asked = this.drvm;
      try {
        const reply = await this.access.call(method, params, {
          body,
          signal,
          timeoutMs: CALL_TIMEOUT_MS,
        });
        if (method !== 'stream.read') this.#isWanted = false;
        return {
          ...reply,
          result: ContainerMethods[method].result.parse(reply.result) as ContainerResult<M>,
        };
      } catch (error) {
        signal.throwIfAborted();
        deadline ??= new Deadline(GIVE_UP_MS);
        await this.refresh();
        if (this.drvm.isSuspended) {
          await this.#untilResumed(signal);
          deadline = undefined;
        } else if (!this.drvm.isUp) throw hasStopped(this.drvm);
        else if (deadline.hasPassed || !isWorthRepeating(error, asked, this.drvm)) throw error;
        else await delay(RETRY_MS, undefined, { signal });
      }
    }
  }

  /** Calls `onWait` once if `work` is slow and the primary's node is down. */
  explainWait<T>(work: Promise<T>, onWait: (text: string) => void): Promise<T> {
    let isDone = false;
    const check = (): void => {
      const { name, primary, isPrimaryDown } = this.drvm;
      if (isDone || !isPrimaryDown) return;
      stop();
      onWait(
        `${primary}, the primary node of ${name}, is not responding; waiting for it, or for another node to take over`,
      );
    };
    // A refusal by the API also ends the session, which reports it.
    const timer = setInterval(() => this.refresh(RETRY_MS).then(check, stop), SLOW_CALL_MS).unref();
    const stop = (): void => {
      isDone = true;
      clearInterval(timer);
    };
    return work.finally(stop);
  }

  /** For a use that is ending. The primary also closes abandoned streams by itself. */
  close(stream: string): void {
    this.access
      .call('stream.close', { stream }, { signal: AbortSignal.timeout(CLOSE_WITHIN_MS) })
      .catch(() => {});
  }

  async #untilResumed(signal: AbortSignal): Promise<void> {
    while (this.drvm.isSuspended) {
      signal.throwIfAborted();
      if (this.#isWanted && !this.drvm.isUp) await this.wake();
      else await this.refresh(SUSPENDED_POLL_MS);
    }
  }
}

function isWorthRepeating(error: unknown, asked: DrvmFacts, now: DrvmFacts): boolean {
  const { code, details } = DrvsError.from(error);
  const hasChanged = asked.primary !== now.primary || !asked.isUp;
  return hasChanged || TRANSIENT.has(code) || details?.reason === 'suspended';
}

export const hasStopped = ({ name }: DrvmFacts): DrvsError =>
  new DrvsError('StateConflict', msg`${name} was stopped, which ended its programs`, {
    hint: '`drvs events` shows why.',
  });
