import type { LocalProcess } from './local-process.js';

/** Reading the clock twice costs a tenth of a call under load. A prime, so that the loops of programs do not fall in sync. */
const TIME_EVERY = 13;
/** Of the newest sample. */
const WEIGHT = 1 / 8;

/**
 * The latency of requests that cross to another node or queue for a busy receiver, from call to reply: of each process and of
 * the container. A moving geometric mean, so that a read which waits an hour for its terminal does not drown the others.
 */
export class CallTimer {
  /** 0: none was timed. */
  latencyUs = 0;
  #calls = 0;

  constructor(private readonly nowMs: () => number) {}

  begin(caller: LocalProcess): void {
    this.#calls = (this.#calls + 1) % TIME_EVERY;
    if (this.#calls !== 0 && caller.latencyUs > 0) return;
    caller.timedCall = caller.sequence;
    caller.timedFromMs = this.nowMs();
  }

  end(caller: LocalProcess): void {
    const sampleUs = Math.max(1, (this.nowMs() - caller.timedFromMs) * 1_000);
    caller.latencyUs = blend(caller.latencyUs, sampleUs);
    this.latencyUs = blend(this.latencyUs, sampleUs);
  }
}

const blend = (mean: number, sample: number): number =>
  mean === 0 ? sample : mean * (sample / mean) ** WEIGHT;
