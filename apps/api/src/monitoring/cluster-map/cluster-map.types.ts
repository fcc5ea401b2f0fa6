import { Field, Int, ObjectType } from '@nestjs/graphql';
import { Node } from '../../cluster/nodes/nodes.types.js';
import { Amounts } from '../../platform/graphql/derived-types.js';

@ObjectType({ description: 'A page of nodes with their slices' })
export class NodePage {
  @Field(() => Int, { description: 'The number of nodes that the viewer may see' }) all!: number;
  @Field(() => Int, { description: 'The number of nodes that match the search or hold a DRVM that does' })
  found!: number;
  @Field(() => Int, { description: 'The number of matches before this page' }) after!: number;
  @Field(() => [String], { description: 'The names of all matching nodes' }) names!: string[];
  @Field(() => [Node]) nodes!: Node[];
}

@ObjectType({ description: 'A page of nodes with their slices, and the totals of all nodes that are up' })
export class ClusterMap extends NodePage {
  @Field(() => Int) up!: number;
  @Field(() => Int, { description: 'The number of DRVMs on them' }) drvms!: number;
  @Field(() => Amounts) capacity!: Amounts;
  @Field(() => Amounts) allocated!: Amounts;
  @Field(() => Amounts) used!: Amounts;
}
