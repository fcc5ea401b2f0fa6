/** One term of a primary: whether it accepts work, and the work in progress. The arrow functions are handed to its parts. */
import { type ContainerEvent, type ContainerSpec, DrvsError } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Changes } from '../../driver/changes.js';
import { redirectTo } from '../../driver/forwarded-call.js';
import type { StateFolder } from '../../processes/state-folder.js';
import type { PoolFiles } from '../files/pool-files.js';
import type { Peers } from '../slice/peers.js';
import type { Claim } from '../slice/protocol.js';
import type { Slice } from '../slice/slice.js';
import type { Task } from './task.js';

export interface TermOptions {
  readonly claim: Claim;
  readonly peers: Peers;
  readonly slice: Pick<Slice, 'layout' | 'agent'>;
  readonly files: PoolFiles;
  readonly stateFolder: StateFolder;
  /** As the container was started: a later spec must not resume tasks in a DRVM that is stopped. */
  readonly isStorageOnly: boolean;
  /** Ends this container's process, which the agent starts again. */
  readonly restart?: (reason: string) => void;
  spec(): ContainerSpec;
  emit(event: Omit<ContainerEvent, 'drvmId' | 'at'>): void;
  /** A later primary may exist. */
  superseded(): void;
}

export class Term {
  readonly #closed = new AbortController();
  /** Aborted when it is no longer the primary. A request that fails with its reason is retried. */
  readonly signal: AbortSignal = this.#closed.signal;
  readonly #changes = new Changes();
  readonly #o: TermOptions;
  readonly #isHolding: () => boolean;
  #underWay = 0;
  #isOpen = false;
  #isStopping = false;

  constructor(options: TermOptions, isHolding: () => boolean) {
    this.#o = options;
    this.#isHolding = isHolding;
  }

  readonly isStopping = (): boolean => this.#isStopping;

  /** Whether work may begin that the primary's move would have to wait for. */
  readonly acceptsWork = (): boolean =>
    this.#isOpen && !this.#isStopping && !this.#o.spec().storageOnly && !this.#isHolding();

  /** Emits an event about a task. */
  readonly announce = (
    kind: ContainerEvent['kind'],
    task: Task,
    text: string,
    data?: ContainerEvent['data'],
  ): void => this.#o.emit({ kind, pid: task.pid, node: task.record.node, text, data });

  /** For work that no request has asked for. @throws DrvsError while the primary moves or stops */
  readonly whileUnderWay = async <T>(work: () => Promise<T>): Promise<T> => {
    if (this.acceptsWork()) return this.track(work());
    throw new DrvsError('OperationUnderWay', 'the DRVM’s primary is moving or stopping', {
      hint: 'Try again.',
    });
  };

  /** A move of the primary waits for `work`. */
  readonly track = async <T>(work: Promise<T>): Promise<T> => {
    this.#underWay++;
    try {
      return await work;
    } finally {
      this.#underWay--;
      this.#changes.notify();
    }
  };

  /** Waits for the work in progress. */
  readonly untilQuiet = async (signal: AbortSignal): Promise<void> => {
    while (this.#underWay > 0) await this.#changes.until(() => this.#underWay === 0, signal);
  };

  open(): void {
    this.#isOpen = !this.signal.aborted;
  }

  beginStop(): void {
    this.#isStopping = true;
  }

  /** Calls `end` as soon as no work is in progress. @returns null, and stays open, if that takes longer than `timeoutMs` */
  async quiesce<T>(timeoutMs: number, end: () => Promise<T>): Promise<T | null> {
    const deadline = new Deadline(timeoutMs);
    this.#isOpen = false;
    while (this.#underWay > 0 && !deadline.hasPassed)
      await this.#changes.within(deadline.remainingMs, () => this.#underWay === 0);
    if (this.#underWay === 0) return end();
    this.#isOpen = true;
    return null;
  }

  close(): void {
    const { claim, peers } = this.#o;
    this.#isOpen = false;
    this.#closed.abort(redirectTo(claim, peers.nameOf(claim.index)));
  }
}
