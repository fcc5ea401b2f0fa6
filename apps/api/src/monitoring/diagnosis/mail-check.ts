import { type MailFailureView, msg } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';
import { mailFailures } from '../../platform/mail/mail-failures.js';
import { failed, ok, someOf, type Verdict, warning } from './findings.js';

const describe = ({ origin, name, recipient }: MailFailureView): string =>
  origin === null ? recipient : `${recipient} (${[origin, name].filter(Boolean).join(' ')})`;

/** Reads the outbox, and sends nothing. */
export async function checkMail(tx: Transaction, hasServer: boolean): Promise<Verdict | undefined> {
  const [outbox] = await tx.$queryRaw<{ waiting: number; lastSent: bigint | null }[]>`
    SELECT count(*) FILTER (WHERE state = 'pending')::int AS waiting, max(id) FILTER (WHERE state = 'sent') AS "lastSent"
    FROM mail_outbox`;
  const { waiting, lastSent } = outbox!;
  if (!hasServer)
    return waiting === 0
      ? undefined
      : warning(msg`no mail server is configured; messages that wait: ${waiting}`, msg`Set mail.smtp`);
  const failures = await mailFailures(tx, null);
  const test = failures.find(({ id, origin }) => origin === 'test' && BigInt(id) > (lastSent ?? 0n));
  if (test)
    return failed(
      msg`the test message to ${test.recipient} failed: ${test.error}`,
      msg`Correct the setting mail.smtp, or try another recipient with \`drvs mail test ADDRESS\`.`,
    );
  if (failures.length > 0)
    return warning(
      msg`mail was not delivered to ${someOf([...new Set(failures.map(describe))])}; the last error: ${failures[0]!.error}`,
      msg`\`drvs mail failures\` lists each message with its cause.`,
    );
  return lastSent === null
    ? warning(msg`no mail has been sent in the last 30 days`, msg`Run \`drvs mail test\`.`)
    : ok(msg`the mail server accepts messages`);
}
