import { MailFailureView, MailTestView } from '@drvs/contracts';
import { Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../access/actor.js';
import { ParsedArg } from '../graphql/arguments.js';
import { Changer, Reader } from '../graphql/current-actor.js';
import { inputType, objectType } from '../graphql/derived-types.js';
import { MailTest } from '../settings/settings.resolver.js';
import { MailService, MailTestRequest } from './mail.service.js';

const MailFailure = objectType('MailFailure', MailFailureView);
const MailTestInput = inputType('MailTestInput', MailTestRequest);

@Resolver()
export class MailResolver {
  constructor(private readonly mail: MailService) {}

  @Query(() => [MailFailure], {
    description: 'The mail of the last week that was not delivered, newest first',
  })
  mailFailures(@Reader() actor: Actor): Promise<MailFailureView[]> {
    return this.mail.failures(actor);
  }

  @Mutation(() => MailTest, { description: "Sends a test message, and returns the mail server's verdict" })
  testMail(
    @Changer() actor: Actor,
    @ParsedArg('input', MailTestInput) input: MailTestRequest,
  ): Promise<MailTestView> {
    return this.mail.test(actor, input);
  }
}
