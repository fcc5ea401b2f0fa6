import { NodeCheckItem, NodeInventoryView, NodeRulesView, TopologyView } from '@drvs/contracts';
import { Args, Field, Float, InputType, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, ParsedArgs, withoutNulls } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { jsonText, objectType } from '../../platform/graphql/derived-types.js';
import { InventoryService } from './inventory.service.js';
import { CordonRequest, InventoryChange, TaintChange, TraitChange } from './inventory-request.js';

const NodeInventory = objectType('NodeInventory', NodeInventoryView.extend({ generation: z.number() }), {
  classes: 'Inventory',
  total: Float,
  reserved: Float,
  capacity: Float,
  given: Float,
  free: Float,
});
type NodeInventory = InstanceType<typeof NodeInventory>;

const NodeRules = objectType(
  'NodeRules',
  NodeRulesView.omit({ check: true }).extend({
    checkedAt: z.string().nullable().describe('The time of the last burn-in check'),
    checks: z.array(NodeCheckItem.extend({ figures: jsonText('The measurements by name') })),
  }),
  { checks: 'NodeCheckItem', health: 'NodeHealth', items: 'NodeHealthItem' },
);
type NodeRules = InstanceType<typeof NodeRules>;

const TopologySite = objectType('TopologySite', TopologyView.shape.sites.element, {
  racks: 'TopologyRack',
  nodes: 'TopologyNode',
});
type TopologySite = InstanceType<typeof TopologySite>;

@InputType({ description: 'Omitted fields are unchanged' })
class InventoryInput {
  @Field({ description: 'cpuMilli, memoryMiB, diskGiB or networkMbps' }) class!: string;
  @Field(() => Int, { nullable: true }) reserved?: number;
  @Field(() => Float, { nullable: true }) ratio?: number;
  @Field(() => Int, { nullable: true }) step?: number;
}

/** What nodes offer, by which rules, and their devices. */
@Resolver()
export class InventoryResolver {
  constructor(private readonly inventory: InventoryService) {}

  @Query(() => NodeInventory)
  nodeInventory(@Reader() actor: Actor, @Args('node') node: string): Promise<NodeInventory> {
    return this.inventory.show(actor, node);
  }

  @Query(() => NodeRules)
  async nodeRules(@Reader() actor: Actor, @Args('node') node: string): Promise<NodeRules> {
    return rulesObject(await this.inventory.rules(actor, node));
  }

  @Query(() => [TopologySite])
  async topology(@Reader() actor: Actor): Promise<TopologySite[]> {
    return (await this.inventory.topology(actor)).sites;
  }

  @Mutation(() => NodeInventory)
  setNodeInventory(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @Args('classes', { type: () => [InventoryInput] }) classes: InventoryInput[],
    @GenerationArg() generation: number | null,
  ): Promise<NodeInventory> {
    const change = Object.fromEntries(classes.map(({ class: name, ...rest }) => [name, withoutNulls(rest)]));
    return this.inventory.set(actor, node, InventoryChange.parse(change), generation);
  }

  @Mutation(() => NodeRules)
  async setNodeTraits(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @ParsedArgs(TraitChange) change: z.infer<typeof TraitChange>,
    @GenerationArg() generation: number | null,
  ): Promise<NodeRules> {
    return rulesObject(await this.inventory.setTraits(actor, node, change, generation));
  }

  @Mutation(() => NodeRules)
  async setNodeTaints(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @ParsedArgs(TaintChange) change: z.infer<typeof TaintChange>,
    @GenerationArg() generation: number | null,
  ): Promise<NodeRules> {
    return rulesObject(await this.inventory.setTaints(actor, node, change, generation));
  }

  @Mutation(() => NodeRules)
  async cordonNode(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @ParsedArgs(CordonRequest) { reason }: CordonRequest,
  ): Promise<NodeRules> {
    return rulesObject(await this.inventory.cordon(actor, node, reason));
  }

  @Mutation(() => NodeRules)
  async uncordonNode(@Changer() actor: Actor, @Args('node') node: string): Promise<NodeRules> {
    return rulesObject(await this.inventory.uncordon(actor, node));
  }

  @Mutation(() => NodeRules)
  async acceptNode(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @GenerationArg() generation: number | null,
  ): Promise<NodeRules> {
    return rulesObject(await this.inventory.accept(actor, node, generation));
  }

  @Mutation(() => NodeRules)
  async checkNode(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @GenerationArg() generation: number | null,
  ): Promise<NodeRules> {
    return rulesObject(await this.inventory.recheck(actor, node, generation));
  }
}

function rulesObject({ check, ...view }: NodeRulesView): NodeRules {
  return {
    ...view,
    checkedAt: check?.at ?? null,
    checks: (check?.items ?? []).map(({ figures, ...item }) => ({
      ...item,
      figures: JSON.stringify(figures),
    })),
  };
}
