import type { ContainerEvent } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';
import { queueMail } from '../../platform/mail/mail-dispatcher.js';

/** To one address. More is dropped, so that a large array cannot flood the site's mail server. */
const MAX_MAILS_PER_HOUR = 200;
const MAX_BODY_CHARACTERS = 4_096;

/** Only to an account that could have submitted the job, so that a DRVM cannot send mail to strangers. */
export async function queueJobMail(
  tx: Transaction,
  tenantId: string,
  { data, text, isResent }: ContainerEvent,
): Promise<void> {
  const user = await tx.user.findFirst({
    where: { name: String(data?.user), disabled: false, OR: [{ tenantId }, { tenantId: null }] },
    select: { email: true },
  });
  if (!user?.email) return;
  const body = text.slice(0, MAX_BODY_CHARACTERS).toWellFormed();
  const recent = await tx.$queryRaw<{ is_same: boolean }[]>`SELECT body = ${body} AS is_same FROM mail_outbox
    WHERE recipients = ${[user.email]}::text[] AND created_at > now() - interval '1 hour' LIMIT ${MAX_MAILS_PER_HOUR}`;
  if (recent.length === MAX_MAILS_PER_HOUR || (isResent && recent.some(({ is_same }) => is_same))) return;
  await queueMail(tx, tenantId, [user.email], `[DRVS] ${data?.subject}`, body);
}
