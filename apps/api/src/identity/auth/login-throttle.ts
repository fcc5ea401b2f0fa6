import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type Localizable, msg } from '@drvs/contracts';

/** From one address. */
export const MAX_FAILURES_PER_ACCOUNT = 8;
/** This many failures of one account, or from one address, look like guessing. */
const SUSPICIOUS_FAILURES = 40;
export const FAILURE_WINDOW_MS = 5 * 60_000;
const PAUSE_AFTER_FAILURE_MS = 500;
/** A lecture hall that signs in at once. */
const MAX_QUEUED_PER_ADDRESS = 256;
/** Keys remembered at most; the oldest go first. An attacker who fills it from many addresses still meets argon2. */
const MAX_KEYS = 60_000;

/**
 * Limits password guessing over a sliding window. Only an account-and-address pair is ever locked: a locked account
 * would let anybody shut its owner out, and a locked address shuts out everyone behind a NAT.
 * - Attempts from one address run in turn, so parallel attempts count like sequential ones.
 * - An address with many failures pauses after each further one.
 * - An account with many failures allows each address only one.
 */
export class LoginThrottle {
  readonly #failures = new Map<string, number[]>();
  readonly #queues = new Map<string, { length: number; last: Promise<unknown> }>();

  constructor(
    private readonly now: () => number = Date.now,
    private readonly pause: (ms: number) => Promise<void> = sleep,
  ) {}

  /** @returns what `verify` says. @throws DrvsError TooManyRequests, without calling it */
  async attempt(name: string, address: string, verify: () => Promise<boolean>): Promise<boolean> {
    this.check(name, address);
    const queue = this.#queues.get(address) ?? { length: 0, last: Promise.resolve() };
    if (queue.length >= MAX_QUEUED_PER_ADDRESS)
      throw tooMany(msg`too many concurrent sign-ins from this address`, 5_000);
    this.#queues.set(address, queue);
    const run = (): Promise<boolean> => this.#run(name, address, verify);
    const turn = queue.last.then(run, run);
    queue.last = turn;
    queue.length++;
    try {
      return await turn;
    } finally {
      if (--queue.length === 0) this.#queues.delete(address);
    }
  }

  /** @throws DrvsError TooManyRequests with `retryAfterSeconds`. */
  check(name: string, address: string): void {
    const pair = `pair:${name}@${address}`;
    const waitMs = Math.max(
      this.#waitMs(pair, MAX_FAILURES_PER_ACCOUNT),
      Math.min(this.#waitMs(pair, 1), this.#waitMs(`account:${name}`, SUSPICIOUS_FAILURES)),
    );
    if (waitMs > 0) throw tooMany(msg`too many failed sign-ins to this account from this address`, waitMs);
  }

  failed(name: string, address: string): void {
    for (const key of [`pair:${name}@${address}`, `account:${name}`, `address:${address}`]) {
      const latest = [...(this.#failures.get(key) ?? []), this.now()].slice(-SUSPICIOUS_FAILURES);
      this.#failures.delete(key);
      this.#failures.set(key, latest);
    }
    for (const oldest of this.#failures.keys()) {
      if (this.#failures.size <= MAX_KEYS) break;
      this.#failures.delete(oldest);
    }
  }

  succeeded(name: string, address: string): void {
    this.#failures.delete(`pair:${name}@${address}`);
  }

  async #run(name: string, address: string, verify: () => Promise<boolean>): Promise<boolean> {
    this.check(name, address);
    if (await verify()) {
      this.succeeded(name, address);
      return true;
    }
    if (this.#waitMs(`address:${address}`, SUSPICIOUS_FAILURES) > 0) await this.pause(PAUSE_AFTER_FAILURE_MS);
    this.failed(name, address);
    return false;
  }

  /** Until fewer than `limit` failures are in the window. */
  #waitMs(key: string, limit: number): number {
    const first = this.#failures.get(key)?.at(-limit);
    return first === undefined ? 0 : first + FAILURE_WINDOW_MS - this.now();
  }
}

function tooMany(message: Localizable, waitMs: number): DrvsError {
  const retryAfterSeconds = Math.ceil(waitMs / 1000);
  return new DrvsError('TooManyRequests', message, {
    hint: msg`Wait ${retryAfterSeconds} s and try again; an administrator can set a new password.`,
    details: { retryAfterSeconds },
  });
}
