import { Deadline } from '@drvs/drvmm-core/async';

/** As many as the API sends to one address. More would only crowd the DRVM's other events out on their way there. */
const MAX_MAILS_PER_HOUR = 200;

export class MailRate {
  readonly #hours = new Map<string, { end: Deadline; count: number }>();

  /** Counts a message to the person. @returns whether it may be sent */
  take(user: string): boolean {
    if (this.#hours.get(user)?.end.hasPassed !== false)
      this.#hours.set(user, { end: new Deadline(3_600_000), count: 0 });
    return ++this.#hours.get(user)!.count <= MAX_MAILS_PER_HOUR;
  }
}
