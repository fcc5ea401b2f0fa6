import { MailFailureView, MailTestView } from '@drvs/contracts';
import { Get, Post } from '@nestjs/common';
import type { Actor } from '../access/actor.js';
import { CurrentActor } from '../access/current-actor.js';
import { ParsedBody } from '../http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../openapi/endpoint.js';
import { MailService, MailTestRequest } from './mail.service.js';
import { MAX_FAILURES } from './mail-failures.js';

@RestController('api/v1/mail', 'settings')
export class MailController {
  constructor(private readonly mail: MailService) {}

  @Get('failures')
  @Endpoint({
    summary: 'List the mail of the last week that was not delivered',
    description: `The newest ${MAX_FAILURES}. Everybody sees their own, and a department's administrators also its alerts and account links.`,
    response: listResponse(MailFailureView),
  })
  async failures(@CurrentActor() actor: Actor): Promise<{ items: MailFailureView[] }> {
    return { items: await this.mail.failures(actor) };
  }

  @Post('test')
  @Endpoint({
    summary: "Send a test message, and return the mail server's verdict",
    response: MailTestView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  test(
    @CurrentActor() actor: Actor,
    @ParsedBody(MailTestRequest) request: MailTestRequest,
  ): Promise<MailTestView> {
    return this.mail.test(actor, request);
  }
}
