import { DrvsError, RESTORE_MODES } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import { NodeObjects } from '../../cluster/nodes/node-objects.js';
import { Node } from '../../cluster/nodes/nodes.types.js';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { encodeCursor } from '../../platform/http/paging.js';
import { PlanRequest } from './plan-request.js';
import { PlansService } from './plans.service.js';
import { ClusterPlan, ClusterPlanConnection } from './plans.types.js';

/** Plans of the running cluster, and nodes that are drained by them. */
@Resolver(() => ClusterPlan)
export class PlansResolver {
  constructor(
    private readonly plans: PlansService,
    private readonly reads: NodeObjects,
  ) {}

  @Query(() => ClusterPlanConnection, { name: 'plans', description: 'The newest first' })
  async planList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<ClusterPlan>> {
    return connection(
      await this.plans.list(actor, pageQuery(args)),
      ({ id }) => encodeCursor(id),
      (plan) => plan,
    );
  }

  @Query(() => ClusterPlan, { nullable: true })
  async plan(
    @Reader() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
  ): Promise<ClusterPlan | null> {
    try {
      return await this.plans.show(actor, id);
    } catch (error) {
      if (error instanceof DrvsError && error.code === 'NotFound') return null;
      throw error;
    }
  }

  @Mutation(() => ClusterPlan, {
    description:
      'balance, consolidate, reallocate, power; drain, restore (with a mode) or evacuate with a node; nothing is changed',
  })
  makePlan(
    @Changer() actor: Actor,
    @Args('kind') kind: string,
    @Args('node', { type: () => String, nullable: true }) node?: string,
    @Args('mode', { type: () => String, nullable: true }) mode?: string,
    @Args('remove', { type: () => Boolean, nullable: true }) remove?: boolean,
  ): Promise<ClusterPlan> {
    const request = PlanRequest.safeParse(withoutNulls({ kind, node, mode, remove }));
    if (request.success) return this.plans.make(actor, request.data);
    throw new DrvsError('InvalidInput', `there is no plan of the kind ${kind} with these arguments`, {
      field: 'kind',
      hint: 'balance, consolidate, reallocate, power; drain, restore, evacuate with a node.',
    });
  }

  @Mutation(() => ClusterPlan, { description: 'The way back from what was carried out of a plan' })
  undoPlan(@Changer() actor: Actor, @Args('id', { type: () => ID }) id: string): Promise<ClusterPlan> {
    return this.plans.undo(actor, id);
  }

  @Mutation(() => Operation)
  async applyPlan(@Changer() actor: Actor, @Args('id', { type: () => ID }) id: string): Promise<Operation> {
    return operationObject(await this.plans.apply(actor, id));
  }

  @Mutation(() => Operation, {
    description: 'Moves what breaks its rules to nodes that keep them; nothing of other DRVMs moves',
  })
  async mendDrvmRules(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
  ): Promise<Operation> {
    return operationObject(await this.plans.mend(actor, drvm));
  }

  @Mutation(() => Operation, {
    description: 'Closes it to what is new and moves everything on it elsewhere',
  })
  async drainNode(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('allowUnprotected', { type: () => Boolean, nullable: true }) allowUnprotected?: boolean,
  ): Promise<Operation> {
    return operationObject(
      await this.plans.drain(actor, name, false, undefined, allowUnprotected ?? undefined),
    );
  }

  @Mutation(() => Operation, { description: 'Drains it, and removes it for good once it is empty' })
  async retireNode(@Changer() actor: Actor, @Args('name') name: string): Promise<Operation> {
    return operationObject(await this.plans.drain(actor, name, true));
  }

  @Mutation(() => Node, { nullable: true, description: 'Opens it at once; what left it stays where it is' })
  async restoreNode(@Changer() actor: Actor, @Args('name') name: string): Promise<Node | null> {
    await this.plans.open(actor, name);
    return this.reads.node(actor, name);
  }

  @Mutation(() => Operation, {
    description: 'Opens it again; return: what a drain moved off it comes back; stay; rebalance',
  })
  async restoreNodeTo(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('mode', { defaultValue: 'return' }) mode: string,
  ): Promise<Operation> {
    const known = RESTORE_MODES.find((candidate) => candidate === mode);
    if (known) return operationObject(await this.plans.restore(actor, name, known));
    throw new DrvsError('InvalidInput', `there is no mode ${mode} of a restore`, {
      field: 'mode',
      hint: `One of ${RESTORE_MODES.join(', ')}.`,
    });
  }
}
