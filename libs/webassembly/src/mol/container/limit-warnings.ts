/** Whoever goes on running into a limit is named so often. */
const EVERY_MS = 60_000;
/** A thousand programs that do so fill no log either. */
const MAX_KNOWN = 1_000;

/** Reports which processes run into limits, each once a minute for each limit. */
export class LimitWarnings {
  readonly #at = new Map<string, number>();

  constructor(
    private readonly report: (pid: number, text: string) => void,
    private readonly now: () => number = () => performance.now(),
  ) {}

  /** `text` goes on behind the process's name: "has 1024 files open…". */
  about(pid: number, command: string, text: string): void {
    const now = this.now();
    const key = `${pid} ${text.replace(/\d+/g, '')}`;
    if (now - (this.#at.get(key) ?? Number.NEGATIVE_INFINITY) < EVERY_MS) return;
    for (const [oldest, at] of this.#at) {
      if (now - at < EVERY_MS) break;
      this.#at.delete(oldest);
    }
    if (this.#at.size >= MAX_KNOWN) return;
    this.#at.delete(key);
    this.#at.set(key, now);
    this.report(pid, `process ${pid} (${command}) ${text}`);
  }
}
