import { Args, Int, Mutation, Parent, ResolveField, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg } from '../../platform/graphql/arguments.js';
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
    @OptionalArg('atOnce', Int) atOnce?: number,
    @OptionalArg('work', String) work?: string,
    @OptionalArg('withinSeconds', Int) withinSeconds?: number,
    @OptionalArg('mode', String) mode?: string,
    @OptionalArg('allowUnprotected', Boolean) allowUnprotected?: boolean,
    @OptionalArg('drainWithinSeconds', Int, DrainLimit.drainWithinSeconds.description)
    drainWithinSeconds?: number,
    @OptionalArg('atLimit', String, DrainLimit.atLimit.description) atLimit?: string,
    @OptionalArg('staysDrained', Boolean) staysDrained?: boolean,
    @OptionalArg('suspend', Boolean, DrainLimit.suspend.description) suspend?: boolean,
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
    @OptionalArg('nodes', [String]) nodes?: string[],
    @OptionalArg('failure', String) failure?: string,
  ): Promise<Operation> {
    const request = ContinueRequest.parse(withoutNulls({ nodes, failure }));
    return operationObject(await this.maintenance.proceed(actor, id, request));
  }
}
