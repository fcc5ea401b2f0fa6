import { Mutation, Parent, ResolveField, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs, withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { ContinueRequest, MaintenanceRequest } from './maintenance-request.js';
import { NodeMaintenance } from './node-maintenance.service.js';

const OperationDrain = objectType(
  'OperationDrain',
  z.object({ node: z.string(), saveJobs: z.boolean(), suspend: z.boolean() }),
);

const MaintenanceArgs = z.object({
  ...MaintenanceRequest.shape,
  work: z.string().optional(),
  withinSeconds: z.int().optional(),
});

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
      'Drains, services and restores nodes, a given number at a time. work: wait, reboot, power-cycle or none',
  })
  maintainNodes(
    @Changer() actor: Actor,
    @ParsedArgs(MaintenanceArgs) { work, withinSeconds, ...rest }: z.infer<typeof MaintenanceArgs>,
  ): Promise<Operation> {
    const kind = work ?? (withinSeconds === undefined ? undefined : 'wait');
    const request = MaintenanceRequest.parse(
      withoutNulls({ ...rest, work: kind && { kind, withinSeconds } }),
    );
    return this.maintenance.begin(actor, request);
  }

  @Mutation(() => Operation, {
    description: 'Reports that the work on these nodes, or on all awaited ones, is done, or why it failed',
  })
  continueOperation(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @ParsedArgs(ContinueRequest) request: z.infer<typeof ContinueRequest>,
  ): Promise<Operation> {
    return this.maintenance.proceed(actor, id, request);
  }
}
