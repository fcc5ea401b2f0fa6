import { LoanView } from '@drvs/contracts';
import { Mutation, Query, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, InputArg, OptionalArg, withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { CeilingInput, Plan } from '../placement/placement.types.js';
import { LoansService } from './loans.service.js';
import { ResizeService } from './resize.service.js';
import { ResizeDrvm } from './resize-request.js';

const ResizeDrvmInput = inputType(
  'ResizeDrvmInput',
  ResizeDrvm.omit({ nodes: true, dryRun: true })
    .extend({
      ceiling: CeilingInput.schema.optional().describe('The totals up to which it may borrow'),
      nodeCount: z.int().optional().describe('The number of nodes'),
      addNodes: z.array(z.string()).optional().describe('Nodes to add'),
      removeNodes: z.array(z.string()).optional().describe('Nodes to remove'),
    })
    .describe('New totals for the DRVM; omitted fields are unchanged'),
);
type ResizeDrvmInput = InstanceType<typeof ResizeDrvmInput>;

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
  resizeDrvm(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @InputArg(ResizeDrvmInput) input: ResizeDrvmInput,
    @GenerationArg() generation: number | null,
  ): Promise<Operation> {
    return this.resizes.resize(actor, id, resizeOf(input), generation);
  }

  @Mutation(() => Plan, { description: 'Plans a resize; nothing is changed' })
  planResize(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @InputArg(ResizeDrvmInput) input: ResizeDrvmInput,
  ): Promise<Plan> {
    return this.resizes.plan(actor, id, resizeOf(input), null);
  }

  @Query(() => [Loan], {
    name: 'loans',
    description: 'List the current CPU loans on all nodes',
  })
  loanList(
    @Reader() actor: Actor,
    @OptionalArg('node', String) node?: string,
    @OptionalArg('drvm', String) drvm?: string,
  ): Promise<LoanView[]> {
    return this.loans.list(actor, { node, drvm });
  }
}

function resizeOf({ nodeCount, addNodes, removeNodes, ...rest }: ResizeDrvmInput): ResizeDrvm {
  const named = addNodes || removeNodes ? { add: addNodes ?? [], remove: removeNodes ?? [] } : undefined;
  return ResizeDrvm.parse(withoutNulls({ ...rest, nodes: named ?? nodeCount }));
}
