import { Args, Field, ID, Mutation, ObjectType, Parent, ResolveField, Resolver } from '@nestjs/graphql';
import { OperationsService } from '../../operations/operations.service.js';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType } from '../../platform/graphql/derived-types.js';
import { requestParts } from '../placement/create-drvm-input.js';
import { CreateDrvmInput } from '../placement/placement.types.js';
import { NewDrvms } from './drvm-batch.js';
import { DrvmCreationService } from './drvm-creation.service.js';
import { DrvmObjects } from './drvm-objects.js';
import { Drvm } from './drvms.types.js';

const BatchDrvmInput = inputType(
  'BatchDrvmInput',
  CreateDrvmInput.schema
    .omit({ tenant: true, affinity: true, antiAffinity: true, devices: true, candidate: true, lease: true })
    .describe('One DRVM of a batch'),
);

@ObjectType()
class CreatedDrvm {
  @Field(() => ID) operationId!: string;
  @Field(() => ID) drvmId!: string;
  @Field() name!: string;
  @Field(() => [String], { nullable: true, description: 'Why it does not get the usual kind' })
  warnings?: string[];
}

/** Many DRVMs at once; what is asked of each is read only where somebody asks for it. */
@Resolver(() => CreatedDrvm)
export class DrvmBatchResolver {
  constructor(
    private readonly creation: DrvmCreationService,
    private readonly reads: DrvmObjects,
    private readonly work: OperationsService,
  ) {}

  @Mutation(() => [CreatedDrvm], {
    description: 'Creates several DRVMs of one tenant in order, all or none; each has its own operation',
  })
  async createDrvms(
    @Changer() actor: Actor,
    @Args('drvms', { type: () => [BatchDrvmInput] }) drvms: object[],
    @OptionalArg('tenant', String, "Default: the caller's tenant") tenant?: string,
  ): Promise<CreatedDrvm[]> {
    const request = NewDrvms.parse({ tenant, drvms: drvms.map(requestParts) });
    const made = await this.creation.createMany(actor, request);
    return made.map(({ drvm, ...others }) => ({ ...others, drvmId: drvm.id, name: drvm.name }));
  }

  @ResolveField(() => Drvm)
  drvm(@Reader() actor: Actor, @Parent() { drvmId }: CreatedDrvm): Promise<Drvm> {
    return this.reads.requireDrvm(actor, drvmId);
  }

  @ResolveField(() => Operation)
  operation(@Reader() actor: Actor, @Parent() { operationId }: CreatedDrvm): Promise<Operation> {
    return this.work.show(actor, operationId);
  }
}
