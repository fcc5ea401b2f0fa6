import { DrvsError, IDLE_ACTIONS, type Localizable, msg } from '@drvs/contracts';
import { z } from 'zod';
import { EndTime, StartTime } from '../../platform/http/instant.js';
import { marksBehind } from '../model/lease-warnings.js';

const MINUTE_S = 60;
const DAY_S = 86_400;
export const MIN_LEASE_S = 5 * MINUTE_S;
const MAX_LEASE_S = 5 * 366 * DAY_S;
const MAX_KEEP_S = 5 * 366 * DAY_S;
const KEEP_DEFAULT_S = 7 * DAY_S;

const seconds = z.int().min(MIN_LEASE_S).max(MAX_LEASE_S);

/** How long a DRVM may be had: until a time, or for so long from its start. */
export const LeaseTerms = z.strictObject({
  /** In the future: it is created then, in its turn. Without it: at once. */
  startsAt: StartTime.optional(),
  endsAt: EndTime.optional(),
  forSeconds: seconds.optional(),
  keepSeconds: z
    .int()
    .min(0)
    .max(MAX_KEEP_S)
    .optional()
    .describe('How long its files are kept after the lease ends; 7 days for a new lease'),
  /** What is done when it has been idle for `idleAfterSeconds`; `none` removes an earlier action. */
  idleAction: z.enum([...IDLE_ACTIONS, 'none']).optional(),
  idleAfterSeconds: z.int().min(MINUTE_S).max(MAX_LEASE_S).optional(),
});
export type LeaseTerms = z.infer<typeof LeaseTerms>;

export const LeaseExtension = z.strictObject({ bySeconds: seconds });

const IDLE_AFTER_DEFAULT_S = 2 * 3_600;

export interface LeaseColumns {
  startsAt: Date;
  endsAt: Date;
  keepSeconds: number;
  idleAction: string | null;
  idleAfterSeconds: number | null;
  warnedSeconds: number | null;
}

/** Both sets of terms in one. What `change` does not mention stays; its end or duration replaces either. */
export function changedTerms(before: LeaseTerms, change: LeaseTerms): LeaseTerms {
  const { endsAt, forSeconds } = hasEnd(change) ? change : before;
  return {
    startsAt: change.startsAt ?? before.startsAt,
    endsAt,
    forSeconds,
    keepSeconds: change.keepSeconds ?? before.keepSeconds,
    idleAction: change.idleAction ?? before.idleAction,
    idleAfterSeconds: change.idleAfterSeconds ?? before.idleAfterSeconds,
  };
}

export const hasEnd = (terms: LeaseTerms): boolean => (terms.endsAt ?? terms.forSeconds) !== undefined;

/** @throws DrvsError InvalidInput when the terms contradict each other */
export function leaseColumns(terms: LeaseTerms, now: Date): LeaseColumns {
  const startsAt =
    terms.startsAt === undefined ? now : new Date(Math.max(now.getTime(), Date.parse(terms.startsAt)));
  if ((terms.endsAt === undefined) === (terms.forSeconds === undefined)) {
    throw wrong(
      'lease.endsAt',
      'a lease needs either an end time or a duration',
      'Give endsAt or forSeconds.',
    );
  }
  const endsAt =
    terms.endsAt === undefined
      ? new Date(startsAt.getTime() + (terms.forSeconds ?? 0) * 1000)
      : new Date(terms.endsAt);
  const lasts = (endsAt.getTime() - startsAt.getTime()) / 1000;
  if (lasts < MIN_LEASE_S || lasts > MAX_LEASE_S) {
    throw wrong(
      'lease.endsAt',
      msg`a lease lasts from ${MIN_LEASE_S / MINUTE_S} minutes to 5 years; this one lasts ${Math.round(lasts)} s`,
      'Times are compared in UTC; give the offset, for instance 2026-12-01T08:00:00-03:00.',
    );
  }
  return { startsAt, endsAt, warnedSeconds: marksBehind(lasts), ...keepAndIdleColumns(terms) };
}

/** @throws DrvsError InvalidInput for an idle time without an action */
export function keepAndIdleColumns({
  keepSeconds = KEEP_DEFAULT_S,
  idleAction,
  idleAfterSeconds,
}: LeaseTerms): Pick<LeaseColumns, 'keepSeconds' | 'idleAction' | 'idleAfterSeconds'> {
  if (idleAfterSeconds !== undefined && idleAction === undefined) {
    throw wrong(
      'lease.idleAction',
      msg`idleAfterSeconds needs an idleAction`,
      'Give stop, suspend, shrink or notify.',
    );
  }
  return idleAction === undefined || idleAction === 'none'
    ? { keepSeconds, idleAction: null, idleAfterSeconds: null }
    : { keepSeconds, idleAction, idleAfterSeconds: idleAfterSeconds ?? IDLE_AFTER_DEFAULT_S };
}

function wrong(field: string, message: Localizable, hint: string): DrvsError {
  return new DrvsError('InvalidInput', message, { field, hint });
}
