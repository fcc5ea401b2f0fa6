import type { MailOrigin, MailTestView } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { MAX_ATTEMPTS, pauseMs } from '../background-jobs/delivery-retry.js';
import { LedgerSession } from '../background-jobs/ledger-session.js';
import { Recurring } from '../background-jobs/recurring.js';
import { RecurringService } from '../background-jobs/recurring-service.js';
import { SecretBox } from '../config/secret-box.js';
import { Database, type Transaction } from '../database/database.js';
import type { Smtp } from '../settings/settings.js';
import { SettingsService } from '../settings/settings.service.js';
import { Mailer } from './mailer.js';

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
    const mailer = new Mailer(smtp, SMTP_TIMEOUT_MS);
    for (const mail of mails) if (!signal.aborted) await this.#send(mailer, mail);
  }

  async #send(mailer: Mailer, mail: MailRow): Promise<void> {
    const { unrestricted } = this.database;
    const { id, recipients: to, subject, body, sealed } = mail;
    const text = (): string => (sealed ? this.secrets.open(sealed, SEALED_FOR).toString() : body);
    const refusal = await Promise.try(() => mailer.send({ id, to, subject, text: text() })).catch(
      // The installation's secret has changed since the body was sealed.
      ({ message }: Error) => ({ error: message, isPermanent: false }),
    );
    if (refusal === null) {
      await unrestricted.$executeRaw`
        UPDATE mail_outbox SET state = 'sent', attempts = attempts + 1, ended_at = now(), error = NULL, sealed_body = NULL
        WHERE id = ${id}`;
      return;
    }
    const isDead = refusal.isPermanent || mail.attempts + 1 >= MAX_ATTEMPTS;
    const pause = pauseMs(mail.attempts + 1, Math.random()) / 1_000;
    await unrestricted.$executeRaw`
      UPDATE mail_outbox SET attempts = attempts + 1, error = ${refusal.error},
        state = ${isDead ? 'dead' : 'pending'}, ended_at = CASE WHEN ${isDead} THEN now() END,
        sealed_body = CASE WHEN NOT ${isDead} THEN sealed_body END,
        retry_at = now() + make_interval(secs => ${pause}::float8)
      WHERE id = ${id}`;
    this.#logger.warn(`mail ${id} ${isDead ? 'failed permanently' : 'will be retried'}: ${refusal.error}`);
  }
}

export interface Mail {
  origin: MailOrigin;
  /** The alert rule, the user or the node that the origin concerns. */
  name?: string;
  tenantId: string | null;
  /** The user to whom it goes, who may see its failure. */
  userId?: string;
  /** One address, so that a server cannot accept a mail for only some of its recipients. */
  to: string;
  subject: string;
  body: string;
}

export async function queueMail(tx: Transaction, mail: Mail, sealedBody?: Uint8Array): Promise<void> {
  const { origin, name = null, tenantId, userId = null, to, subject, body } = mail;
  await tx.$executeRaw`INSERT INTO mail_outbox (origin, origin_name, tenant_id, user_id, recipients, subject, body, sealed_body)
    VALUES (${origin}, ${name}, ${tenantId}::uuid, ${userId}::uuid, ${[to]}::text[], ${subject.slice(0, 200)}, ${body},
      ${sealedBody ?? null}::bytea)`;
}

/** For a body that holds a credential: the outbox keeps it sealed, and only until it is sent or given up. */
export const queueSecretMail = (tx: Transaction, secrets: SecretBox, mail: Mail): Promise<void> =>
  queueMail(tx, { ...mail, body: '' }, secrets.seal(Buffer.from(mail.body), SEALED_FOR));

/** A test is not tried again. One that has passed makes the waiting mail due. */
export async function recordTest(
  tx: Transaction,
  subject: string,
  { recipient, error }: MailTestView,
): Promise<void> {
  await tx.$executeRaw`INSERT INTO mail_outbox (origin, recipients, subject, body, state, attempts, error, ended_at)
    VALUES ('test', ${[recipient]}::text[], ${subject}, '', ${error === null ? 'sent' : 'dead'}, 1, ${error}, now())`;
  if (error === null) await tx.$executeRaw`UPDATE mail_outbox SET retry_at = NULL WHERE state = 'pending'`;
}
