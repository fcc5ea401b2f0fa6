import { type DrainPreviewView, DrvsError, msg, RESTORE_MODES } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import { NodeObjects } from '../../cluster/nodes/node-objects.js';
import { Node } from '../../cluster/nodes/nodes.types.js';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, withoutNulls } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { orNull } from '../../platform/graphql/or-null.js';
import { DrainPreviewService } from './drain-preview.service.js';
import { DrainsService } from './drains.service.js';
import { PlanAdmission } from './plan-admission.js';
import { PlanRecords } from './plan-records.js';
import { PlanRequest } from './plan-request.js';
import { PlansService } from './plans.service.js';
import { ClusterPlan, ClusterPlanConnection, DrainPreview } from './plans.types.js';

/** Plans of the running cluster, and nodes that are drained by them. */
@Resolver(() => ClusterPlan)
export class PlansResolver {
  constructor(
    private readonly plans: PlansService,
    private readonly drains: DrainsService,
    private readonly admission: PlanAdmission,
    private readonly records: PlanRecords,
    private readonly reads: NodeObjects,
    private readonly previews: DrainPreviewService,
  ) {}

  @Mutation(() => DrainPreview, {
    description: "Checks a node's tasks, and shows what a drain would do; nothing is changed",
  })
  previewDrain(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @OptionalArg('saveJobs', Boolean) saveJobs?: boolean,
    @OptionalArg('suspend', Boolean) suspend?: boolean,
  ): Promise<DrainPreviewView> {
    return this.previews.preview(actor, name, { saveJobs, suspend });
  }

  @Query(() => ClusterPlanConnection, { name: 'plans', description: 'Newest first' })
  async planList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<ClusterPlan>> {
    return connection(await this.records.list(actor, pageQuery(args)), 'id');
  }

  @Query(() => ClusterPlan, { nullable: true })
  plan(@Reader() actor: Actor, @IdArg('id') id: string): Promise<ClusterPlan | null> {
    return orNull(() => this.records.show(actor, id));
  }

  @Mutation(() => ClusterPlan, {
    description:
      'balance, consolidate, reallocate, power; drain, restore (with a mode) or evacuate with a node; nothing is changed',
  })
  makePlan(
    @Changer() actor: Actor,
    @Args('kind') kind: string,
    @OptionalArg('node', String) node?: string,
    @OptionalArg('mode', String) mode?: string,
    @OptionalArg('remove', Boolean) remove?: boolean,
  ): Promise<ClusterPlan> {
    const request = PlanRequest.safeParse(withoutNulls({ kind, node, mode, remove }));
    if (request.success) return this.plans.make(actor, request.data);
    throw new DrvsError('InvalidInput', msg`there is no plan of the kind ${kind} with these arguments`, {
      field: 'kind',
      hint: 'balance, consolidate, reallocate, power; drain, restore, evacuate with a node.',
    });
  }

  @Mutation(() => ClusterPlan, { description: 'Plans how to undo the applied steps of a plan' })
  undoPlan(@Changer() actor: Actor, @IdArg('id') id: string): Promise<ClusterPlan> {
    return this.plans.undo(actor, id);
  }

  @Mutation(() => Operation)
  applyPlan(@Changer() actor: Actor, @IdArg('id') id: string): Promise<Operation> {
    return this.admission.apply(actor, id);
  }

  @Mutation(() => Operation, {
    description: "Moves a DRVM's slices that violate its placement rules; other DRVMs do not move",
  })
  mendDrvmRules(@Changer() actor: Actor, @IdArg('drvm') drvm: string): Promise<Operation> {
    return this.plans.repairRules(actor, drvm);
  }

  @Mutation(() => Operation, {
    description: 'Cordons a node and moves everything on it elsewhere',
  })
  drainNode(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @OptionalArg('allowUnprotected', Boolean) allowUnprotected?: boolean,
  ): Promise<Operation> {
    return this.drains.drain(actor, name, false, undefined, allowUnprotected);
  }

  @Mutation(() => Operation, { description: 'Drains a node, and removes it permanently once it is empty' })
  retireNode(@Changer() actor: Actor, @Args('name') name: string): Promise<Operation> {
    return this.drains.drain(actor, name, true);
  }

  @Mutation(() => Node, {
    nullable: true,
    description: 'Uncordons a node at once; slices that left it stay where they are',
  })
  async restoreNode(@Changer() actor: Actor, @Args('name') name: string): Promise<Node | null> {
    await this.drains.open(actor, name);
    return this.reads.node(actor, name);
  }

  @Mutation(() => Operation, {
    description: 'Uncordons a node. Modes: return (slices that a drain moved come back), stay, rebalance',
  })
  restoreNodeTo(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('mode', { defaultValue: 'return' }) mode: string,
  ): Promise<Operation> {
    const known = RESTORE_MODES.find((candidate) => candidate === mode);
    if (known) return this.drains.restore(actor, name, known);
    throw new DrvsError('InvalidInput', msg`there is no restore mode ${mode}`, {
      field: 'mode',
      hint: msg`One of ${RESTORE_MODES.join(', ')}.`,
    });
  }
}
