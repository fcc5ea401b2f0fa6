import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';
import { Amounts, Label } from '../../platform/graphql/common.types.js';
import { connectionOf } from '../../platform/graphql/connections.js';

@ObjectType()
export class NetworkInterface {
  @Field() name!: string;
  @Field(() => String, { nullable: true }) mac!: string | null;
  @Field(() => [String]) addresses!: string[];
  @Field(() => Float, { nullable: true }) speedMbps!: number | null;
  @Field() state!: string;
}

@ObjectType()
export class Device {
  @Field(() => ID) id!: string;
  @Field() kind!: string;
  @Field() name!: string;
  @Field(() => String, { nullable: true }) path!: string | null;
  @Field(() => Float, { nullable: true }) sizeBytes!: number | null;
  @Field(() => [String]) traits!: string[];
}

@ObjectType({ description: 'What a DRVM holds on one node, and its container there' })
export class Slice {
  @Field(() => ID) id!: string;
  @Field() node!: string;
  @Field(() => ID) nodeId!: string;
  @Field() drvm!: string;
  @Field(() => ID) drvmId!: string;
  @Field() tenant!: string;
  @Field(() => Int) index!: number;
  @Field(() => Float) cpu!: number;
  @Field(() => Int) memoryMiB!: number;
  @Field(() => Int) diskGiB!: number;
  @Field() exclusive!: boolean;
  @Field() state!: string;
  @Field() isolation!: string;
  @Field({ description: 'It runs the servers of the DRVM' }) isHome!: boolean;
  @Field({ description: 'It holds all that home has, and takes its place when that is lost' })
  isInStep!: boolean;
  @Field(() => Float, { description: 'Up to which it may borrow' }) ceilingCpu!: number;
  @Field(() => Float, { description: 'In force now' }) heldCpu!: number;
  @Field(() => Float) usedCpu!: number;
  @Field(() => Int) usedMemoryMiB!: number;
  @Field(() => Int) processes!: number;
}

@ObjectType({ description: 'A node; a tenant sees its own share of it as if that were all' })
export class Node {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field() state!: string;
  @Field(() => Amounts, { description: 'Offered' }) capacity!: Amounts;
  @Field(() => Amounts) reserved!: Amounts;
  @Field(() => Amounts, { description: 'Measured' }) used!: Amounts;
  @Field(() => Amounts, { description: 'Given to DRVMs' }) allocated!: Amounts;
  @Field(() => String, { nullable: true }) exclusiveTo!: string | null;
  @Field(() => [Label]) labels!: Label[];
  @Field(() => String, { nullable: true }) lastSeenAt!: string | null;
  @Field() agentVersion!: string;
  @Field(() => Int) generation!: number;
  @Field({ description: 'How strongly the node keeps containers to their limits' }) isolation!: string;
  @Field(() => [Slice]) slices!: Slice[];
  @Field(() => [NetworkInterface]) interfaces!: NetworkInterface[];
  @Field(() => [Device]) devices!: Device[];
}

export const NodeConnection = connectionOf(Node);

@InputType()
export class LabelInput {
  @Field() key!: string;
  @Field(() => String, { nullable: true, description: 'Null removes the label' }) value?: string | null;
}

@ObjectType({ description: 'What one node knows of another from gossip' })
class Neighbour {
  @Field() node!: string;
  @Field({ description: 'alive, suspect or dead' }) state!: string;
  @Field(() => String, { nullable: true }) heardAt!: string | null;
  @Field(() => Float, { nullable: true }) roundTripMs!: number | null;
}

@ObjectType()
class NeighbourLoad {
  @Field(() => Float) cpu!: number;
  @Field(() => Float) memoryMiB!: number;
  @Field() at!: string;
}

@ObjectType()
class SeenNeighbour extends Neighbour {
  @Field(() => NeighbourLoad, { nullable: true }) load!: NeighbourLoad | null;
}

@ObjectType({ description: "The agents' Raft group" })
class AgentConsensus {
  @Field() leader!: string;
  @Field(() => [String]) voters!: string[];
}

@ObjectType()
export class Neighbours {
  @Field() node!: string;
  @Field(() => AgentConsensus, { nullable: true }) consensus?: AgentConsensus;
  @Field(() => [Neighbour]) seenBy!: Neighbour[];
  @Field(() => [SeenNeighbour]) sees!: SeenNeighbour[];
}
