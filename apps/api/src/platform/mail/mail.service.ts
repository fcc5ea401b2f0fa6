import { randomUUID } from 'node:crypto';
import { DrvsError, type MailFailureView, type MailTestView, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../access/actor.js';
import { mayDo, requirePermission } from '../access/permissions.js';
import { AuditService } from '../audit/audit.service.js';
import { Database } from '../database/database.js';
import type { Smtp } from '../settings/settings.js';
import { SettingsService } from '../settings/settings.service.js';
import { recordTest } from './mail-dispatcher.js';
import { mailFailures } from './mail-failures.js';
import { Mailer } from './mailer.js';
import { senderOf } from './sender.js';

/** For each step of a test. Somebody waits for its result. */
const TEST_TIMEOUT_MS = 10_000;
const TEST_MESSAGE = {
  subject: '[DRVS] Test message',
  text: 'This is a test of the mail server in the setting mail.smtp. DRVS can send mail to this address.',
};

export const MailTestRequest = z.strictObject({
  to: z.email().max(320).optional().describe("By default the caller's address, or else the sender's"),
});
export type MailTestRequest = z.infer<typeof MailTestRequest>;

/** Shows whether mail works. */
@Injectable()
export class MailService {
  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
    private readonly audit: AuditService,
  ) {
    settings.testMailWith((actor, smtp) => this.#test(actor, smtp));
  }

  failures(actor: Actor): Promise<MailFailureView[]> {
    const tenantId = mayDo(actor, 'user:read') ? actor.tenantId : null;
    const scope = mayDo(actor, 'setting:read') ? null : { userId: actor.userId, tenantId };
    return mailFailures(this.database.unrestricted, scope);
  }

  async test(actor: Actor, { to }: MailTestRequest): Promise<MailTestView> {
    requirePermission(actor, 'setting:write');
    const smtp = await this.settings.get('mail.smtp');
    if (smtp === null)
      throw new DrvsError('StateConflict', msg`no mail server is configured`, { hint: msg`Set mail.smtp` });
    return this.#test(actor, smtp, to);
  }

  async #test(actor: Actor, smtp: Smtp, to?: string): Promise<MailTestView> {
    const { userId: id } = actor;
    const user = id === null ? null : await this.database.unrestricted.user.findUnique({ where: { id } });
    const recipient = to ?? user?.email ?? senderOf(smtp.from)?.address ?? smtp.from;
    const mailer = new Mailer(smtp, TEST_TIMEOUT_MS);
    const refusal = await mailer.send({ id: randomUUID(), to: [recipient], ...TEST_MESSAGE });
    const result = { recipient, error: refusal?.error ?? null };
    await this.database.system(async (tx) => {
      await recordTest(tx, TEST_MESSAGE.subject, result);
      await this.audit.append(tx, actor, 'mail.test', 'setting/mail.smtp', null, result);
    });
    return result;
  }
}
