/**
 * The events of an agent that wait for the API, or those of a container that wait for an agent. They are also in a file, one JSON
 * value per line, so that they outlive the process.
 */
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { valueOr } from '@drvs/contracts';
import { z } from 'zod';

/** Beyond twice as many, only the newest of this number stay. */
export const MAX_KEPT_EVENTS = 2_000;

const KeptEvent = z.object({ name: z.string(), params: z.unknown() });
/** A transient one is kept in memory only. */
type KeptEvent = z.infer<typeof KeptEvent> & { isTransient?: boolean };

/** A line begins with the line break, so one that a crash cut short does not spoil the next. */
const lineOf = (event: KeptEvent): string => (event.isTransient ? '' : `\n${JSON.stringify(event)}`);

function parse(line: string): KeptEvent[] {
  return valueOr(() => [KeptEvent.parse(JSON.parse(line))], []);
}

export class EventBacklog {
  #events: KeptEvent[] = [];

  /** @param onError the file cannot be used, as on a full disk; the events are then only in memory */
  constructor(
    private readonly path: string,
    private readonly onError: (error: unknown) => void,
  ) {
    this.#withFile(() => {
      if (existsSync(path)) this.#events = readFileSync(path, 'utf8').split('\n').flatMap(parse);
    });
  }

  add(event: KeptEvent): void {
    this.#events.push(event);
    if (this.#events.length <= 2 * MAX_KEPT_EVENTS) {
      this.#withFile(() => appendFileSync(this.path, lineOf(event), { mode: 0o600 }));
      return;
    }
    this.#events = this.#events.slice(-MAX_KEPT_EVENTS);
    this.#withFile(() => writeFileSync(this.path, this.#events.map(lineOf).join(''), { mode: 0o600 }));
  }

  /** Oldest first. */
  flush(send: (event: KeptEvent) => void): void {
    for (const event of this.#events.splice(0)) send(event);
    this.#withFile(() => rmSync(this.path, { force: true }));
  }

  #withFile(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.onError(error);
    }
  }
}
