import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';

/** Single resources and who may have them: the views of REST by the same names. What is a map there is a list here. */

@ObjectType({ description: 'What a node offers of one class, in the unit of the class' })
export class Inventory {
  @Field() class!: string;
  @Field(() => Float) total!: number;
  @Field(() => Float) reserved!: number;
  @Field(() => Float, { description: 'What may be given is (total - reserved) x ratio' }) ratio!: number;
  @Field(() => Int) step!: number;
  @Field(() => Float) capacity!: number;
  @Field(() => Float) given!: number;
  @Field(() => Float) free!: number;
  @Field(() => Int) generation!: number;
}

@ObjectType()
export class NodeInventory {
  @Field() node!: string;
  @Field(() => ID) nodeId!: string;
  @Field(() => [Inventory]) classes!: Inventory[];
  @Field(() => Float) generation!: number;
}

@ObjectType()
export class NodeCheckItem {
  @Field() name!: string;
  @Field() passed!: boolean;
  @Field() detail!: string;
  @Field({ description: 'JSON: what was measured, by name' }) figures!: string;
}

@ObjectType({ description: 'Traits, taints and place of a node, and its burn-in check' })
export class NodeRules {
  @Field() node!: string;
  @Field(() => ID) nodeId!: string;
  @Field(() => [String], { description: 'Traits that its agent found' }) found!: string[];
  @Field(() => [String], { description: 'Traits set by hand' }) set!: string[];
  @Field(() => [String]) taints!: string[];
  @Field(() => String, { nullable: true }) rack!: string | null;
  @Field(() => String, { nullable: true }) site!: string | null;
  @Field({ description: 'pending, passed, failed or accepted' }) probation!: string;
  @Field(() => String, { nullable: true }) checkedAt!: string | null;
  @Field(() => [NodeCheckItem]) checks!: NodeCheckItem[];
  @Field(() => Int) generation!: number;
}

@ObjectType()
export class TopologyNode {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field() state!: string;
  @Field(() => [String]) taints!: string[];
}

@ObjectType()
export class TopologyRack {
  @Field(() => String, { nullable: true }) rack!: string | null;
  @Field(() => [TopologyNode]) nodes!: TopologyNode[];
}

@ObjectType()
export class TopologySite {
  @Field(() => String, { nullable: true }) site!: string | null;
  @Field(() => [TopologyRack]) racks!: TopologyRack[];
}

@InputType({ description: 'What is left out stays' })
export class InventoryInput {
  @Field({ description: 'cpuMilli, memoryMiB, diskGiB or networkMbps' }) class!: string;
  @Field(() => Int, { nullable: true }) reserved?: number;
  @Field(() => Float, { nullable: true }) ratio?: number;
  @Field(() => Int, { nullable: true }) step?: number;
}
