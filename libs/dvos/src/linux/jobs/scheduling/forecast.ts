/** When the waiting jobs are expected to start. A long queue takes seconds to simulate, so readers get the last result meanwhile. */
import { Deadline } from '@drvs/drvmm-core/async';
import { expectedWaits, type Outlook, type QueueState } from '@drvs/policy';
import { ownTurn } from '../../../driver/batches.js';
import { logFailure } from '../../../driver/log-failure.js';

/** A simulation that took several turns of the event loop is not repeated for this many times its duration. */
const REST_FACTOR = 4;
/** Jobs times simulated passes: about 10 ms. */
const WORK_PER_TURN = 10_000;

export interface ForecastInput {
  readonly state: QueueState;
  readonly outlook?: Outlook;
}

export class Forecast {
  #last = { at: 0, waits: new Map<number, number>() as ReadonlyMap<number, number> };
  #isOutdated = true;
  #rest = new Deadline(0);
  #simulation = Promise.resolve();

  constructor(
    private readonly inputAt: (now: number) => ForecastInput,
    private readonly signal: AbortSignal,
  ) {}

  /** The next reader starts a simulation. */
  outdate(): void {
    this.#isOutdated = true;
  }

  /** A short queue is simulated within this call. */
  startOf(id: number): number | undefined {
    void this.update();
    const waitMs = this.#last.waits.get(id);
    return waitMs === undefined ? undefined : this.#last.at + waitMs;
  }

  /** Resolves when no simulation is in progress. */
  update(): Promise<void> {
    if (this.#isOutdated && this.#rest.hasPassed) {
      this.#isOutdated = false;
      this.#simulation = this.#simulate().catch(logFailure('estimating the starts of jobs'));
    }
    return this.#simulation;
  }

  async #simulate(): Promise<void> {
    const at = Date.now();
    const { state, outlook } = this.inputAt(at);
    const bookedRooms = outlook?.bookingsAfter(0).flatMap(({ parts }) => parts).length ?? 0;
    let [waits, work, turns] = [this.#last.waits, 0, 0];
    this.#rest = new Deadline(Number.POSITIVE_INFINITY);
    try {
      for (waits of expectedWaits(state, outlook)) {
        work += state.running.length + state.waiting.length + bookedRooms;
        if (work < WORK_PER_TURN) continue;
        [work, turns] = [0, turns + 1];
        await ownTurn();
        if (this.signal.aborted) return;
      }
      this.#last = { at, waits };
    } finally {
      this.#rest = new Deadline(turns > 0 ? REST_FACTOR * (Date.now() - at) : 0);
    }
  }
}
