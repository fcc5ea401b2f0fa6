import { Args, Int, Mutation, Parent, ResolveField, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { ContinueRequest, MaintenanceRequest } from './maintenance-request.js';
import { DrainLimit } from './maintenance-work.js';
import { NodeMaintenance } from './node-maintenance.service.js';

const OperationDrain = objectType(
  'OperationDrain',
  z.object({ node: z.string(), saveJobs: z.boolean(), suspend: z.boolean() }),
);

@Resolver(() => Operation)
export class MaintenanceResolver {
  constructor(private readonly maintenance: NodeMaintenance) {}

  @ResolveField(() => [OperationDrain], {
    description: 'The nodes that it drains, as arguments of previewDrain',
  })
  drains(@Reader() actor: Actor, @Parent() { id }: Operation): ReturnType<NodeMaintenance['drainsOf']> {
    return this.maintenance.drainsOf(actor, id);
  }

  @Mutation(() => Operation, {
    description:
      'Drains, services and restores nodes, a given number at a time. work: wait, power-cycle or none',
  })
  async maintainNodes(
    @Changer() actor: Actor,
    @Args('nodes', { type: () => [String] }) nodes: string[],
    @Args('atOnce', { type: () => Int, nullable: true }) atOnce?: number,
    @Args('work', { type: () => String, nullable: true }) work?: string,
    @Args('withinSeconds', { type: () => Int, nullable: true }) withinSeconds?: number,
    @Args('mode', { type: () => String, nullable: true }) mode?: string,
    @Args('allowUnprotected', { type: () => Boolean, nullable: true }) allowUnprotected?: boolean,
    @Args('drainWithinSeconds', {
      type: () => Int,
      nullable: true,
      description: DrainLimit.drainWithinSeconds.description,
    })
    drainWithinSeconds?: number,
    @Args('atLimit', { type: () => String, nullable: true, description: DrainLimit.atLimit.description })
    atLimit?: string,
    @Args('staysDrained', { type: () => Boolean, nullable: true }) staysDrained?: boolean,
    @Args('suspend', { type: () => Boolean, nullable: true, description: DrainLimit.suspend.description })
    suspend?: boolean,
  ): Promise<Operation> {
    const kind = work ?? (withinSeconds == null ? undefined : 'wait');
    const given = {
      nodes,
      atOnce,
      mode,
      allowUnprotected,
      drainWithinSeconds,
      atLimit,
      staysDrained,
      suspend,
      work: kind && withoutNulls({ kind, withinSeconds }),
    };
    const request = MaintenanceRequest.parse(withoutNulls(given));
    return operationObject(await this.maintenance.begin(actor, request));
  }

  @Mutation(() => Operation, {
    description: 'Reports that the work on these nodes, or on all awaited ones, is done, or why it failed',
  })
  async continueOperation(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @Args('nodes', { type: () => [String], nullable: true }) nodes?: string[],
    @Args('failure', { type: () => String, nullable: true }) failure?: string,
  ): Promise<Operation> {
    const request = ContinueRequest.parse(withoutNulls({ nodes, failure }));
    return operationObject(await this.maintenance.proceed(actor, id, request));
  }
}
