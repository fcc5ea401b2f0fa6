import type { ContainerState } from '@drvs/contracts';

type Refused = NonNullable<ContainerState['refused']>;

/** Containers that are remembered; the readings of others begin anew. */
const MAX_CONTAINERS = 100_000;

/** Adds up what containers refuse, from readings of counters that begin anew with each process. */
export class Refusals {
  readonly #before = new Map<string, { incarnation: string | undefined; refused: Refused }>();

  constructor(private readonly add: (what: keyof Refused, count: number) => void) {}

  /** The first reading of a container that is not known here only says from where to count. */
  take(key: string, { incarnation, refused }: Pick<ContainerState, 'incarnation' | 'refused'>): void {
    if (refused === undefined) return;
    const before = this.#before.get(key);
    if (before === undefined && this.#before.size >= MAX_CONTAINERS) this.#before.clear();
    this.#before.set(key, { incarnation, refused });
    if (before === undefined) return;
    for (const what of ['connections', 'streams', 'frames'] as const) {
      const counted = before.incarnation === incarnation ? before.refused[what] : 0;
      if (refused[what] > counted) this.add(what, refused[what] - counted);
    }
  }
}
