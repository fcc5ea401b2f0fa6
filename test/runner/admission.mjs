// Decides when a test file may start. Too many clusters at once make tests time out, but many of them mostly wait.
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const SAMPLE_MS = 5_000;
const MIN_IDLE_SHARE = 0.25;

/** The simulator runs at a low priority, so its time counts as idle. */
function cpuTimes() {
  const sum = (of) => cpus().reduce((total, { times }) => total + of(times), 0);
  return { idle: sum(({ idle, nice }) => idle + nice), busy: sum(({ user, sys }) => user + sys) };
}

/** @returns {Promise<boolean>} after watching the processors for a while */
async function hasIdleProcessors() {
  const before = cpuTimes();
  await sleep(SAMPLE_MS, undefined, { ref: false });
  const after = cpuTimes();
  const idle = after.idle - before.idle;
  return idle >= MIN_IDLE_SHARE * (idle + after.busy - before.busy);
}

/** Admits files in order: up to `limit` at once, and up to `maxLimit` while processors are idle. */
export class Admission {
  #running = new Set();
  #queue = Promise.resolve();
  #onLeave = () => {};

  /**
   * @param {number} limit
   * @param {number} maxLimit
   */
  constructor(limit, maxLimit, isIdle = hasIdleProcessors) {
    this.limit = limit;
    this.maxLimit = maxLimit;
    this.isIdle = isIdle;
  }

  /** @type {(file: object) => Promise<void>} */
  enter(file) {
    this.#queue = this.#queue.then(async () => {
      while (this.#running.size >= this.limit) {
        const left = new Promise((resolve) => {
          this.#onLeave = () => resolve(false);
        });
        if (await (this.#running.size < this.maxLimit ? Promise.race([left, this.isIdle()]) : left)) break;
      }
      this.#running.add(file);
    });
    return this.#queue;
  }

  /** @type {(file: object) => void} */
  leave(file) {
    this.#running.delete(file);
    this.#onLeave();
  }
}
