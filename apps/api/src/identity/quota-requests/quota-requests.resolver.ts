import { QUOTA_REQUEST_STATES } from '@drvs/contracts';
import { Args, ArgsType, Field, ID, Mutation, ObjectType, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Amounts } from '../../platform/graphql/common.types.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { encodeCursor } from '../../platform/http/paging.js';
import { QuotaInput } from '../tenants/tenants.types.js';
import {
  NewQuotaRequest,
  QuotaApproval,
  QuotaRefusal,
  QuotaRequestQuery,
  QuotaRequestsService,
} from './quota-requests.service.js';

@ObjectType({ description: 'A department that asks for more than its quota allows, and what it was told' })
export class QuotaRequest {
  @Field(() => ID) id!: string;
  @Field() tenant!: string;
  @Field({ description: QUOTA_REQUEST_STATES.join(', ') }) state!: string;
  @Field(() => Amounts, { description: 'By which the quota is to grow; 0 where nothing is asked' })
  more!: Amounts;
  @Field() reason!: string;
  @Field() requestedBy!: string;
  @Field() createdAt!: string;
  @Field(() => Amounts, { nullable: true, description: 'By which it has grown; null unless approved' })
  granted!: Amounts | null;
  @Field({ description: 'What was said with the decision' }) answer!: string;
  @Field(() => String, { nullable: true }) decidedBy!: string | null;
  @Field(() => String, { nullable: true }) decidedAt!: string | null;
}

const QuotaRequestConnection = connectionOf(QuotaRequest);

@ArgsType()
class QuotaRequestArgs extends ConnectionArgs {
  @Field(() => String, { nullable: true }) state?: string;
}

/** Departments that ask for more. */
@Resolver()
export class QuotaRequestsResolver {
  constructor(private readonly requests: QuotaRequestsService) {}

  @Query(() => QuotaRequestConnection)
  async quotaRequests(
    @Reader() actor: Actor,
    @Args() { first, after, state }: QuotaRequestArgs,
  ): Promise<Connection<QuotaRequest>> {
    const query = QuotaRequestQuery.parse(withoutNulls({ limit: first, cursor: after, state }));
    return connection(
      await this.requests.list(actor, query),
      ({ id }) => encodeCursor(id),
      (view) => view,
    );
  }

  @Mutation(() => QuotaRequest)
  requestQuota(
    @Changer() actor: Actor,
    @Args('more', { description: 'By which the quota is to grow' }) more: QuotaInput,
    @Args('reason') reason: string,
    @Args('tenant', { type: () => String, nullable: true, description: 'Left out, the own one' })
    tenant?: string,
  ): Promise<QuotaRequest> {
    const request = { more: withoutNulls(more), reason, ...withoutNulls({ tenant }) };
    return this.requests.ask(actor, NewQuotaRequest.parse(request));
  }

  @Mutation(() => QuotaRequest)
  approveQuotaRequest(
    @Changer() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
    @Args('granted', {
      type: () => QuotaInput,
      nullable: true,
      description: 'Left out, all that was asked',
    })
    granted?: QuotaInput,
    @Args('answer', { type: () => String, nullable: true }) answer?: string,
  ): Promise<QuotaRequest> {
    const given = granted ? { granted: withoutNulls(granted) } : {};
    return this.requests.approve(actor, id, QuotaApproval.parse({ ...given, ...withoutNulls({ answer }) }));
  }

  @Mutation(() => QuotaRequest)
  refuseQuotaRequest(
    @Changer() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
    @Args('reason') reason: string,
  ): Promise<QuotaRequest> {
    return this.requests.refuse(actor, id, QuotaRefusal.parse({ reason }));
  }

  @Mutation(() => QuotaRequest)
  withdrawQuotaRequest(
    @Changer() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
  ): Promise<QuotaRequest> {
    return this.requests.withdraw(actor, id);
  }
}
