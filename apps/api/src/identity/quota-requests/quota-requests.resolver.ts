import { QuotaRequestView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, withoutNulls } from '../../platform/graphql/arguments.js';
import { type Connection, connection, connectionOf } from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { StateArgs } from '../../platform/graphql/state-args.js';
import { QuotaInput } from '../tenants/tenants.types.js';
import {
  NewQuotaRequest,
  QuotaApproval,
  QuotaRefusal,
  QuotaRequestQuery,
  QuotaRequestsService,
} from './quota-requests.service.js';

const QuotaRequest = objectType('QuotaRequest', QuotaRequestView);

const QuotaRequestConnection = connectionOf(QuotaRequest);

/** Departments that ask for more. */
@Resolver()
export class QuotaRequestsResolver {
  constructor(private readonly requests: QuotaRequestsService) {}

  @Query(() => QuotaRequestConnection)
  async quotaRequests(
    @Reader() actor: Actor,
    @Args() { first, after, state }: StateArgs,
  ): Promise<Connection<QuotaRequestView>> {
    const query = QuotaRequestQuery.parse(withoutNulls({ limit: first, cursor: after, state }));
    return connection(await this.requests.list(actor, query), 'id');
  }

  @Mutation(() => QuotaRequest)
  requestQuota(
    @Changer() actor: Actor,
    @Args('more', { type: () => QuotaInput, description: 'The requested increase' }) more: QuotaInput,
    @Args('reason') reason: string,
    @OptionalArg('tenant', String, "Default: the caller's tenant") tenant?: string,
  ): Promise<QuotaRequestView> {
    return this.requests.ask(actor, NewQuotaRequest.parse(withoutNulls({ more, reason, tenant })));
  }

  @Mutation(() => QuotaRequest)
  approveQuotaRequest(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @OptionalArg('granted', QuotaInput, 'Default: the whole request') granted?: QuotaInput,
    @OptionalArg('answer', String) answer?: string,
  ): Promise<QuotaRequestView> {
    return this.requests.approve(actor, id, QuotaApproval.parse(withoutNulls({ granted, answer })));
  }

  @Mutation(() => QuotaRequest)
  refuseQuotaRequest(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @Args('reason') reason: string,
  ): Promise<QuotaRequestView> {
    return this.requests.refuse(actor, id, QuotaRefusal.parse({ reason }));
  }

  @Mutation(() => QuotaRequest)
  withdrawQuotaRequest(@Changer() actor: Actor, @IdArg('id') id: string): Promise<QuotaRequestView> {
    return this.requests.withdraw(actor, id);
  }
}
