/** The people's crontabs, with their journal `state/crontabs.jsonl`. A job recurs only while its person's crontab has its key. */
import { z } from 'zod';
import { PoolJournal } from '../../../processes/journal.js';
import type { StateFolder } from '../../../processes/state-folder.js';
import type { Submission } from '../records/job-record.js';

const FILE = 'crontabs.jsonl';

/** The last line of a person counts. An empty text stands for no crontab. */
export const StoredCrontab = z.object({
  user: z.string(),
  /** New at each installation. */
  key: z.string(),
  text: z.string(),
  timeZone: z.string(),
  /** The line numbers of each entry. */
  entries: z.array(z.array(z.int())),
});
export type StoredCrontab = z.infer<typeof StoredCrontab>;

export class CrontabStore {
  /** The keys of the crontabs whose jobs are being submitted. */
  readonly installing = new Set<string>();
  readonly #byUser = new Map<string, StoredCrontab>();
  readonly #journal: PoolJournal<StoredCrontab>;

  constructor(private readonly state: StateFolder) {
    this.#journal = new PoolJournal(state, FILE, () => [...this.#byUser.values()]);
  }

  open(): Promise<void> {
    return PoolJournal.replay(this.state, FILE, (line) => this.#apply(StoredCrontab.parse(line)));
  }

  of(user: string): StoredCrontab | undefined {
    return this.#byUser.get(user);
  }

  /** Whether the job is an entry of its person's present crontab. */
  lists({ user, cron }: Pick<Submission, 'user' | 'cron'>): boolean {
    return cron !== undefined && this.of(user)?.key === cron.key;
  }

  /** Resolves when it is durable. */
  save(crontab: StoredCrontab): Promise<void> {
    this.#apply(crontab);
    return this.#journal.append(crontab);
  }

  async remove(user: string): Promise<void> {
    const crontab = this.of(user);
    if (crontab) await this.save({ ...crontab, text: '', entries: [] });
  }

  #apply(crontab: StoredCrontab): void {
    if (crontab.text === '') this.#byUser.delete(crontab.user);
    else this.#byUser.set(crontab.user, crontab);
  }
}
