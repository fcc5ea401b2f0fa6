/** What people are told before the end of a lease or a class, and before and after the deletion of its DRVM. */
import { capabilitiesOf, type ExpiryNoticeView } from '@drvs/contracts';
import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { queueMail } from '../../platform/mail/mail-dispatcher.js';
import { deletionTimeOf, WARNINGS_S } from '../model/lease-warnings.js';
import { classEndRepository } from '../repositories/class-end.repository.js';
import { leaseRepository } from '../repositories/lease.repository.js';
import { audiencesOf, type Holding, holdingOf, type Recipient, WITH_OWNERS } from './lease-audience.js';
import { leaseMail, type MailedKind } from './lease-mail.js';

const DAY_MS = 86_400_000;
/** After a shorter keep period, a reminder would closely follow the notice of the end. */
const MIN_REMINDED_KEEP_MS = 3 * DAY_MS;

type Kind = ExpiryNoticeView['kind'];

export interface Notice<K extends Kind = MailedKind> extends Holding, Pick<ExpiryNoticeView, 'backup'> {
  kind: K;
  /** The end, the deletion or the removal of the backup, by `kind`. */
  at: Date;
  /** The course's staff have had this notice. */
  isKnownToStaff?: boolean;
}

interface LeaseNotice extends Notice {
  drvmId: string;
  /** Each is sent once. */
  key: string;
  isSent: boolean;
}

/** The notices of the leases that end within a week or have ended. A lease on hold has none. */
export async function leaseNotices(
  tx: Transaction,
  nowMs: number,
  where: Prisma.LeaseWhereInput = {},
): Promise<LeaseNotice[]> {
  const leases = await tx.lease.findMany({
    where: { ...where, isHeld: false, endsAt: { lte: new Date(nowMs + WARNINGS_S[0] * 1000) } },
    include: { drvm: { include: WITH_OWNERS } },
    orderBy: { drvmId: 'asc' },
  });
  // The DRVMs are read by a second statement, and one may have been deleted in between.
  return leases
    .filter(({ drvm }) => drvm !== null)
    .map(({ drvm, drvmId, state, endsAt, endedAt, notice, ...terms }) => {
      const kind = state === 'ended' ? 'ended' : 'ending';
      const at = state === 'ended' ? deletionTimeOf(endedAt ?? endsAt, terms) : endsAt;
      const isReminder =
        at.getTime() - nowMs <= DAY_MS && at.getTime() - (endedAt ?? at).getTime() >= MIN_REMINDED_KEEP_MS;
      const key = `${isReminder ? 'reminder' : kind} ${at.toISOString()}`;
      return { ...holdingOf(drvm), drvmId, kind, at, backup: null, key, isSent: notice === key };
    });
}

/** The notices of the DRVMs that may be suspended because their class ends. Only their students get them. */
export async function classNotices(
  tx: Transaction,
  nowMs: number,
  where: Prisma.DrvmWhereInput,
): Promise<Notice<'class'>[]> {
  const ends = await classEndRepository.near(tx, nowMs);
  if (ends.size === 0) return [];
  const drvms = await tx.drvm.findMany({
    where: { ...where, id: { in: [...ends.keys()] }, wantedState: 'running' },
    include: WITH_OWNERS,
  });
  return drvms
    .filter(({ dvos }) => capabilitiesOf(dvos).suspension)
    .map((drvm) => ({
      ...holdingOf(drvm),
      kind: 'class',
      at: ends.get(drvm.id)!,
      backup: null,
      isKnownToStaff: true,
    }));
}

/** Mails the notices that have not been sent. The caller holds the lock of the lease loop. */
export async function sendLeaseNotices(
  tx: Transaction,
  nowMs: number,
  portalUrl: string | null,
): Promise<void> {
  const all = await leaseNotices(tx, nowMs);
  const ofCourse = ({ courseId, key }: LeaseNotice): string => `${courseId} ${key}`;
  const known = new Set(all.filter(({ isSent }) => isSent).map(ofCourse));
  const unsent = all.filter(({ isSent }) => !isSent);
  await mailNotices(
    tx,
    unsent.map((notice) => ({ ...notice, isKnownToStaff: known.has(ofCourse(notice)) })),
    portalUrl,
  );
  for (const [key, notices] of Map.groupBy(unsent, (notice) => notice.key))
    await leaseRepository.setNotice(
      tx,
      notices.map(({ drvmId }) => drvmId),
      key,
    );
}

/** One mail for each person. */
export async function mailNotices(
  tx: Transaction,
  notices: readonly Notice[],
  portalUrl: string | null,
): Promise<void> {
  for (const [person, own] of await byRecipient(tx, notices)) {
    if (!person.email) continue;
    const { subject, body } = leaseMail(person.displayName ?? person.name, own, portalUrl);
    await queueMail(tx, {
      origin: 'lease',
      name: person.name,
      tenantId: null,
      userId: person.id,
      to: person.email,
      subject,
      body,
    });
  }
}

/** A course's staff get one notice of each kind for the course, with its earliest time. */
export async function byRecipient<K extends Kind>(
  tx: Transaction,
  notices: readonly Notice<K>[],
): Promise<Map<Recipient, (ExpiryNoticeView & { kind: K })[]>> {
  type View = ExpiryNoticeView & { kind: K };
  if (notices.length === 0) return new Map();
  const audienceOf = await audiencesOf(tx, notices);
  const told = new Map<Recipient, Map<string, View>>();
  const tell = (people: Recipient[], subject: string, view: View): void => {
    for (const person of people) {
      const own = told.get(person) ?? new Map<string, View>();
      const key = `${view.kind} ${subject}`;
      if (!own.has(key)) told.set(person, own.set(key, view));
    }
  };
  for (const notice of notices.toSorted((a, b) => a.at.getTime() - b.at.getTime())) {
    const { kind, tenantId, drvm, course, courseId, backup, isKnownToStaff } = notice;
    const { ofDrvm, ofCourse } = audienceOf(notice);
    const about = { kind, course, at: notice.at.toISOString() };
    tell(ofDrvm, backup ?? `${tenantId} ${drvm}`, { ...about, drvm, backup });
    if (!isKnownToStaff) tell(ofCourse, `${courseId}`, { ...about, drvm: null, backup: null });
  }
  return new Map([...told].map(([person, own]) => [person, [...own.values()]]));
}
