/**
 * The order of a maintenance that takes each node when it is ready. It does no I/O of its own.
 *
 *     queued ─▶ cordon ─▶ drain ─▶ work ─▶ health check, restore ─▶ verify        (holds a turn)
 *                         │   ▲
 *                         ▼   │ something has changed
 *                         waits                                                   (holds none)
 *
 * At most `atOnce` nodes hold a turn. Once `maxWaiting` nodes wait, only nodes that can be emptied at once are cordoned,
 * and never more than the sum of both limits.
 * After a failure that leaves a node out of service, no node gets a turn.
 */
import { Semaphore } from '@drvs/drvmm-core/async';

/** Waiting nodes are cordoned, and each is polled. */
const MAX_WAITING = { share: 0.25, nodes: 16 };

export const maxWaitingOf = (nodes: number): number =>
  Math.min(MAX_WAITING.nodes, Math.max(1, Math.floor(nodes * MAX_WAITING.share)));

/** A node's right to be emptied and worked on. */
export class Turn {
  #release: (() => void) | undefined;

  constructor(
    private readonly turns: Semaphore,
    private readonly stop: AbortController,
  ) {}

  /** Aborts when no further node may be taken out. */
  get stopped(): AbortSignal {
    return this.stop.signal;
  }

  /** Given an error, stops the maintenance and throws it. */
  stopFor(error: Error | undefined): void {
    if (error === undefined) return;
    this.stop.abort();
    throw error;
  }

  get isHeld(): boolean {
    return this.#release !== undefined;
  }

  /** @throws the reason of `signal` or of `stopped` */
  async take(signal: AbortSignal): Promise<void> {
    const either = AbortSignal.any([signal, this.stopped]);
    if (!this.isHeld)
      await new Promise<void>((taken, refused) => {
        const hold = (): Promise<void> =>
          new Promise((release) => {
            this.#release = release;
            taken();
          });
        this.turns.run(hold, either).catch(refused);
      });
    either.throwIfAborted();
  }

  release(): void {
    this.#release?.();
    this.#release = undefined;
  }
}

export interface OrderedNode {
  /** Where it stood when this process took up the operation. `drained` and `waiting` nodes are cordoned. */
  stage: 'queued' | 'waiting' | 'drained' | 'failed';
  /** Whether a drain would empty it now. */
  isReady(): Promise<boolean>;
  /** Runs its remaining steps. @returns false if no further node may be taken out */
  maintain(turn: Turn): Promise<boolean>;
}

export interface OrderOptions {
  atOnce: number;
  maxWaiting: number;
  /** Whether another node may be cordoned beside those that wait. */
  hasSpareNode(): Promise<boolean>;
  /** Between two rounds over nodes of which none is ready. It resolves early when the signal aborts. */
  pause(signal: AbortSignal): Promise<void>;
}

/** Resolves when every node that was begun has ended. @throws the first error of a node, or the signal's reason */
export async function maintainWhenReady(
  nodes: readonly OrderedNode[],
  { atOnce, maxWaiting, hasSpareNode, pause }: OrderOptions,
  signal: AbortSignal,
): Promise<void> {
  const [turns, stop] = [new Semaphore(atOnce), new AbortController()];
  const at = (stage: OrderedNode['stage']): OrderedNode[] => nodes.filter((node) => node.stage === stage);
  const begun = new Map<Turn, Promise<void>>();
  const errors: unknown[] = [];
  let oneEnded = new AbortController();
  const fail = (error: unknown): void => {
    errors.push(error);
    stop.abort();
  };
  const begin = (node: OrderedNode, turn: Turn): void => {
    const ended = node.maintain(turn).then((mayGoOn) => (mayGoOn ? undefined : stop.abort()), fail);
    begun.set(
      turn,
      ended.then(() => {
        begun.delete(turn);
        turn.release();
        oneEnded.abort();
      }),
    );
  };
  const mayBegin = async (node: OrderedNode): Promise<boolean> => {
    const waiting = [...begun.keys()].filter(({ isHeld }) => !isHeld).length;
    if (waiting === 0) return true;
    // A node that seemed ready may have to wait after all.
    if (begun.size >= atOnce + maxWaiting || !(await hasSpareNode())) return false;
    return waiting < maxWaiting || node.isReady();
  };

  for (const [index, node] of at('drained').entries()) {
    const turn = new Turn(turns, stop);
    if (index < atOnce) await turn.take(new AbortController().signal);
    begin(node, turn);
  }
  if (at('failed').length > 0) stop.abort();
  for (const node of at('waiting')) begin(node, new Turn(turns, stop));
  const queue = at('queued');
  try {
    for (let passedOver = 0; queue.length > 0;) {
      const turn = new Turn(turns, stop);
      await turn.take(signal);
      const node = queue.shift()!;
      if (passedOver === 0) oneEnded = new AbortController();
      if (await mayBegin(node)) {
        await turn.take(signal);
        begin(node, turn);
        passedOver = 0;
        continue;
      }
      turn.release();
      passedOver = (passedOver + 1) % queue.push(node);
      if (passedOver === 0) await pause(AbortSignal.any([signal, oneEnded.signal]));
    }
  } catch (error) {
    if (error !== stop.signal.reason) fail(error);
  }
  await Promise.all(begun.values());
  if (errors.length > 0) throw errors[0];
}
