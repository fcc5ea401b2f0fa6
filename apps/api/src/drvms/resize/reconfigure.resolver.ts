import { LoanView } from '@drvs/contracts';
import { Args, Field, Float, InputType, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { CeilingInput, Plan } from '../placement/placement.types.js';
import { LoansService } from './loans.service.js';
import { ResizeService } from './resize.service.js';
import { ResizeDrvm } from './resize-request.js';

@InputType({ description: 'New totals for the DRVM; omitted fields are unchanged' })
class ResizeDrvmInput {
  @Field(() => Float, { nullable: true }) cpu?: number;
  @Field(() => Int, { nullable: true }) memoryMiB?: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) networkMbps?: number;
  @Field(() => CeilingInput, { nullable: true, description: 'The totals up to which it may borrow' })
  ceiling?: CeilingInput;
  @Field(() => Int, { nullable: true, description: 'The number of nodes' }) nodeCount?: number;
  @Field(() => [String], { nullable: true, description: 'Nodes to add' }) addNodes?: string[];
  @Field(() => [String], { nullable: true, description: 'Nodes to remove' }) removeNodes?: string[];
}

const Loan = objectType('Loan', LoanView);

/** Changes of running DRVMs, and what they lend to each other. */
@Resolver()
export class ReconfigureResolver {
  constructor(
    private readonly resizes: ResizeService,
    private readonly loans: LoansService,
  ) {}

  @Mutation(() => Operation, {
    description: 'Resizes a DRVM or changes its nodes while it runs',
  })
  async resizeDrvm(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @Args('input') input: ResizeDrvmInput,
    @Args('generation', { type: () => Int, nullable: true }) generation?: number,
  ): Promise<Operation> {
    return operationObject(await this.resizes.resize(actor, id, resizeOf(input), generation ?? null));
  }

  @Mutation(() => Plan, { description: 'Plans a resize; nothing is changed' })
  planResize(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @Args('input') input: ResizeDrvmInput,
  ): Promise<Plan> {
    return this.resizes.plan(actor, id, resizeOf(input), null);
  }

  @Query(() => [Loan], {
    name: 'loans',
    description: 'List the current CPU loans on all nodes',
  })
  loanList(
    @Reader() actor: Actor,
    @Args('node', { type: () => String, nullable: true }) node?: string,
    @Args('drvm', { type: () => String, nullable: true }) drvm?: string,
  ): Promise<LoanView[]> {
    return this.loans.list(actor, { node: node ?? undefined, drvm: drvm ?? undefined });
  }
}

function resizeOf({ nodeCount, addNodes, removeNodes, ceiling, ...rest }: ResizeDrvmInput): ResizeDrvm {
  const named = addNodes || removeNodes ? { add: addNodes ?? [], remove: removeNodes ?? [] } : undefined;
  return ResizeDrvm.parse(
    withoutNulls({
      ...rest,
      nodes: named ?? nodeCount,
      ceiling: ceiling ? withoutNulls({ ...ceiling }) : undefined,
    }),
  );
}
