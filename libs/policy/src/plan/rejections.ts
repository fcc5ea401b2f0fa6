import { joinMessages, type Localizable, textFields } from '@drvs/contracts';
import type { Rejection } from './plan.js';
import { type RejectionRule, wordsFor } from './reasons.js';

/** Rejections listed one by one at most, of each rule; the rest is counted. */
const LISTED_PER_RULE = 20;

const NEVER: ReadonlySet<RejectionRule> = new Set([
  'too-large',
  'not-eligible',
  'cpu-mismatch',
  'job-excludes',
  'no-power-control',
  'pinned-process',
  'published-port',
  'moved-on',
]);

/** What a plan decided against, and why: bounded, in the order in which it was found. */
export class Rejections {
  readonly #list: Rejection[] = [];
  readonly #counts = new Map<RejectionRule, number>();

  add(what: string, rule: RejectionRule, more: Localizable = '', data: Rejection['data'] = {}): void {
    const count = (this.#counts.get(rule) ?? 0) + 1;
    this.#counts.set(rule, count);
    if (count > LISTED_PER_RULE) return;
    const reason = more === '' ? wordsFor(rule) : joinMessages([wordsFor(rule), more], ': ');
    this.#list.push({
      what,
      rule,
      ...textFields('reason', reason),
      when: NEVER.has(rule) ? 'never' : 'not-now',
      data,
    });
  }

  /** Adds all that another collection holds. */
  include(other: Rejections): void {
    for (const rejection of other.#list) {
      const count = (this.#counts.get(rejection.rule) ?? 0) + 1;
      this.#counts.set(rejection.rule, count);
      if (count <= LISTED_PER_RULE) this.#list.push(rejection);
    }
    for (const [rule, count] of other.#counts)
      this.#counts.set(rule, this.#counts.get(rule)! + Math.max(0, count - LISTED_PER_RULE));
  }

  list(): Rejection[] {
    const rest = [...this.#counts].filter(([, count]) => count > LISTED_PER_RULE);
    return [
      ...this.#list,
      ...rest.map(([rule, count]) => ({
        what: `${count - LISTED_PER_RULE} more`,
        rule,
        reason: wordsFor(rule),
        when: NEVER.has(rule) ? ('never' as const) : ('not-now' as const),
        data: { count: count - LISTED_PER_RULE },
      })),
    ];
  }
}
