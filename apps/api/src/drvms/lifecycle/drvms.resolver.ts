import { DrvsError } from '@drvs/contracts';
import { Args, ID, Int, Mutation, Parent, Query, ResolveField, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import { OperationsService } from '../../operations/operations.service.js';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { InputArg, OptionalArg, ParsedArgs } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { MAX_PAGE } from '../../platform/http/paging.js';
import { newDrvm } from '../placement/create-drvm-input.js';
import { CreateDrvmInput, Plan } from '../placement/placement.types.js';
import { DrvmCommandsService } from './drvm-commands.service.js';
import { DrvmCreationService } from './drvm-creation.service.js';
import { DrvmObjects, drvmObject } from './drvm-objects.js';
import { DrvmQuery } from './drvm-query.js';
import { DrvmsService } from './drvms.service.js';
import { Drvm, DrvmConnection, DrvmOperation } from './drvms.types.js';
import { ResumeDrvm } from './resume-without.js';

const DrvmFilter = DrvmQuery.pick({ state: true, tenant: true, owner: true });

/** DRVMs and the operations on them. */
@Resolver(() => Drvm)
export class DrvmsResolver {
  constructor(
    private readonly reads: DrvmObjects,
    private readonly drvms: DrvmsService,
    private readonly creation: DrvmCreationService,
    private readonly commands: DrvmCommandsService,
    private readonly work: OperationsService,
  ) {}

  @Query(() => DrvmConnection, { name: 'drvms' })
  async drvmList(
    @Reader() actor: Actor,
    @Args() page: ConnectionArgs,
    @ParsedArgs(DrvmFilter) filter: z.infer<typeof DrvmFilter>,
  ): Promise<Connection<Drvm>> {
    return connection(await this.drvms.listAs(actor, { ...pageQuery(page), ...filter }, drvmObject), 'id');
  }

  @Query(() => Drvm, { nullable: true })
  async drvm(
    @Reader() actor: Actor,
    @OptionalArg('id', ID) id?: string,
    @Args('name', { nullable: true }) name?: string,
  ): Promise<Drvm | null> {
    const reference = id ?? name;
    if (reference) return this.reads.drvm(actor, reference);
    throw new DrvsError('InvalidInput', 'give the id or the name of a DRVM', { field: 'id' });
  }

  @ResolveField(() => [Operation], { description: 'Newest first' })
  async operations(
    @Reader() actor: Actor,
    @Parent() { id }: Drvm,
    @Args('first', { type: () => Int, nullable: true, defaultValue: 20 }) first: number,
  ): Promise<Operation[]> {
    const limit = Math.min(Math.max(first, 1), MAX_PAGE);
    return (await this.work.list(actor, { drvm: id, limit })).items;
  }

  @Mutation(() => DrvmOperation)
  async createDrvm(
    @Changer() actor: Actor,
    @InputArg(CreateDrvmInput) input: object,
  ): Promise<DrvmOperation> {
    const { drvm, operation, warnings } = await this.creation.create(actor, newDrvm(input));
    return { drvm: await this.reads.requireDrvm(actor, drvm.id), operation, warnings };
  }

  @Mutation(() => Plan, { description: 'Where it would be placed now; nothing is changed' })
  planDrvm(@Changer() actor: Actor, @InputArg(CreateDrvmInput) input: object): Promise<Plan> {
    return this.creation.plan(actor, newDrvm(input));
  }

  @Mutation(() => Operation)
  startDrvm(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @OptionalArg('fresh', Boolean, 'Start empty if its storage is lost') fresh = false,
    @OptionalArg('acceptStale', Boolean, 'Start from an outdated copy if its storage is lost')
    acceptStale = false,
    @OptionalArg('discardPrograms', Boolean, 'Give up the saved programs of a suspended DRVM')
    discardPrograms = false,
  ): Promise<Operation> {
    return this.commands.start(actor, id, null, { fresh, acceptStale, discardPrograms });
  }

  @Mutation(() => Operation)
  stopDrvm(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @OptionalArg('force', Boolean, 'For vm: cut the power of its guests') force?: boolean,
  ): Promise<Operation> {
    return this.commands.stop(actor, id, null, { force });
  }

  @Mutation(() => Operation, { description: 'Saves its programs, stops it, and releases its CPU and memory' })
  suspendDrvm(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return this.commands.suspend(actor, id, null);
  }

  @Mutation(() => Operation, { description: 'Starts a suspended DRVM; its programs continue' })
  resumeDrvm(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @OptionalArg('without', [Int], 'Of a linux DRVM: the pids of tasks to end instead') without?: number[],
  ): Promise<Operation> {
    return this.commands.resume(actor, id, null, ResumeDrvm.parse({ without }));
  }

  @Mutation(() => Operation)
  deleteDrvm(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return this.commands.remove(actor, id, null);
  }
}
