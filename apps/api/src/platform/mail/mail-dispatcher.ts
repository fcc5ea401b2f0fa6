import { Injectable, Logger } from '@nestjs/common';
import { MAX_ATTEMPTS, pauseMs } from '../background-jobs/delivery-retry.js';
import { LedgerSession } from '../background-jobs/ledger-session.js';
import { Recurring } from '../background-jobs/recurring.js';
import { RecurringService } from '../background-jobs/recurring-service.js';
import { SecretBox } from '../config/secret-box.js';
import { Database, type Transaction } from '../database/database.js';
import type { Smtp } from '../settings/settings.js';
import { SettingsService } from '../settings/settings.service.js';
import { senderOf } from './sender.js';

const POLL_INTERVAL_MS = 2_000;
const BATCH = 20;
const LOCK = 'mail';
const SMTP_TIMEOUT_MS = 20_000;
const SEALED_FOR = 'mail';

interface MailRow {
  id: bigint;
  recipients: string[];
  subject: string;
  body: string;
  sealed: Uint8Array | null;
  attempts: number;
}

/**
 * Brings mail from the outbox to the server that the settings name: each at least once, tried again while the server is
 * away. One API process at a time sends. Without a server the mail waits until there is one, or until it is too old.
 */
@Injectable()
export class MailDispatcher extends RecurringService {
  readonly #logger = new Logger('Mail');
  protected readonly rounds = new Recurring(
    POLL_INTERVAL_MS,
    (signal) => this.#sendAlone(signal),
    this.#logger,
  );

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly settings: SettingsService,
    private readonly secrets: SecretBox,
  ) {
    super();
  }

  async #sendAlone(signal: AbortSignal): Promise<void> {
    const smtp = await this.settings.get('mail.smtp');
    if (smtp === null) return;
    await this.session.alone(LOCK, (held) => this.#sendDue(smtp, held), signal);
  }

  /** Read under the lock: what was due before it may have been sent by another process since. */
  async #sendDue(smtp: Smtp, signal: AbortSignal): Promise<void> {
    const mails = await this.database.unrestricted.$queryRaw<MailRow[]>`
      SELECT id, recipients, subject, body, sealed_body AS sealed, attempts FROM mail_outbox
      WHERE state = 'pending' AND (retry_at IS NULL OR retry_at <= now()) ORDER BY id LIMIT ${BATCH}`;
    for (const mail of mails) if (!signal.aborted) await this.#send(smtp, mail);
  }

  async #send(smtp: Smtp, mail: MailRow): Promise<void> {
    const { createTransport } = await import('nodemailer');
    const transport = createTransport({
      host: smtp.host,
      port: smtp.port,
      secure: smtp.secure,
      requireTLS: smtp.requireTls,
      auth: smtp.user === undefined ? undefined : { user: smtp.user, pass: smtp.password ?? '' },
      connectionTimeout: SMTP_TIMEOUT_MS,
      greetingTimeout: SMTP_TIMEOUT_MS,
      socketTimeout: SMTP_TIMEOUT_MS,
      disableFileAccess: true,
      disableUrlAccess: true,
    });
    const { unrestricted } = this.database;
    const sender = senderOf(smtp.from);
    try {
      await transport.sendMail({
        // Without an address, the mail has the null sender, which some relays replace with their own.
        from: sender ?? undefined,
        to: mail.recipients,
        subject: mail.subject,
        text: mail.sealed ? this.secrets.open(mail.sealed, SEALED_FOR).toString() : mail.body,
        // The same at each attempt: a reader's program shows one that came twice once.
        messageId: `<drvs-${mail.id}@${sender?.address.split('@').at(-1) ?? 'drvs'}>`,
        headers: { 'Auto-Submitted': 'auto-generated' },
      });
      await unrestricted.$executeRaw`
        UPDATE mail_outbox SET state = 'sent', attempts = attempts + 1, ended_at = now(), error = NULL, sealed_body = NULL
        WHERE id = ${mail.id}`;
    } catch (error) {
      const message = (error as Error).message.slice(0, 500);
      const isDead = mail.attempts + 1 >= MAX_ATTEMPTS;
      const pause = pauseMs(mail.attempts + 1, Math.random()) / 1_000;
      await unrestricted.$executeRaw`
        UPDATE mail_outbox SET attempts = attempts + 1, error = ${message},
          state = ${isDead ? 'dead' : 'pending'}, ended_at = CASE WHEN ${isDead} THEN now() END,
          retry_at = now() + make_interval(secs => ${pause}::float8)
        WHERE id = ${mail.id}`;
      this.#logger.warn(`mail ${mail.id} ${isDead ? 'failed permanently' : 'will be retried'}: ${message}`);
    } finally {
      transport.close();
    }
  }
}

export async function queueMail(
  tx: Transaction,
  tenantId: string | null,
  to: string[],
  subject: string,
  body: string,
): Promise<void> {
  await tx.$executeRaw`INSERT INTO mail_outbox (tenant_id, recipients, subject, body)
    VALUES (${tenantId}::uuid, ${to}::text[], ${subject.slice(0, 200)}, ${body})`;
}

/** For a body that holds a credential: the outbox keeps it sealed, and only until it is sent. */
export async function queueSecretMail(
  tx: Transaction,
  secrets: SecretBox,
  { tenantId, to, subject, body }: { tenantId: string | null; to: string; subject: string; body: string },
): Promise<void> {
  const sealed = secrets.seal(Buffer.from(body), SEALED_FOR);
  await tx.$executeRaw`INSERT INTO mail_outbox (tenant_id, recipients, subject, body, sealed_body)
    VALUES (${tenantId}::uuid, ${[to]}::text[], ${subject}, '', ${sealed})`;
}
