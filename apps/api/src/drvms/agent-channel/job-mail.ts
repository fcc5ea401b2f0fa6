import type { ContainerEvent } from '@drvs/contracts';
import { z } from 'zod';
import type { Transaction } from '../../platform/database/database.js';
import { queueMail } from '../../platform/mail/mail-dispatcher.js';
import { inDepartmentsOf, mayWorkIn } from '../access/departments.js';
import { peopleSettingsOf } from '../access/drvm-people.js';

/** To one address. More is dropped, so that a large array cannot flood the site's mail server. */
const MAX_MAILS_PER_HOUR = 200;
const MAX_BODY_CHARACTERS = 4_096;

export async function queueJobMail(tx: Transaction, tenantId: string, event: ContainerEvent): Promise<void> {
  const { data, text, isResent } = event;
  const user = await submitterOf(tx, tenantId, event);
  if (!user?.email || user.disabled) return;
  const body = text.slice(0, MAX_BODY_CHARACTERS).toWellFormed();
  const recent = await tx.$queryRaw<{ is_same: boolean }[]>`SELECT body = ${body} AS is_same FROM mail_outbox
    WHERE recipients = ${[user.email]}::text[] AND created_at > now() - interval '1 hour' LIMIT ${MAX_MAILS_PER_HOUR}`;
  if (recent.length === MAX_MAILS_PER_HOUR || (isResent && recent.some(({ is_same }) => is_same))) return;
  await queueMail(tx, {
    origin: 'job',
    name: user.name,
    tenantId,
    userId: user.id,
    to: user.email,
    subject: `[DRVS] ${data?.subject}`,
    body,
  });
}

/**
 * Only a user who could have submitted the job, so that a DRVM cannot send mail to strangers. Without an id, the name must fit
 * exactly one user who existed at the submission.
 */
async function submitterOf(
  tx: Transaction,
  tenantId: string,
  { drvmId, data: { personId, user, submittedAt } = {} }: ContainerEvent,
): Promise<{ id: string; name: string; email: string | null; disabled: boolean } | null> {
  const select = { id: true, name: true, email: true, disabled: true };
  const mayUse = mayWorkIn({ id: drvmId, tenantId });
  if (personId !== undefined) {
    // A token without an owner has no address.
    const id = z.uuid().safeParse(personId).data;
    return id ? tx.user.findFirst({ where: { id, ...mayUse }, select }) : null;
  }
  const drvm = await tx.drvm.findUnique({ where: { id: drvmId }, select: { request: true } });
  if (drvm === null) return null;
  const named =
    peopleSettingsOf(drvm.request).accounts === 'site'
      ? { siteAccount: String(user), ...inDepartmentsOf({ id: drvmId, tenantId }) }
      : { name: String(user), ...mayUse };
  const createdAt = { lte: z.coerce.date().safeParse(submittedAt).data };
  const users = await tx.user.findMany({ where: { ...named, createdAt }, select, take: 2 });
  return users.length === 1 ? users[0]! : null;
}
