import { Field, Int, ObjectType } from '@nestjs/graphql';
import { Node } from '../../cluster/nodes/nodes.types.js';
import { Amounts } from '../../platform/graphql/derived-types.js';

@ObjectType({ description: 'Some nodes with what is on them, and the sums of all that are up' })
export class ClusterMap {
  @Field(() => Int, { description: 'So many nodes the viewer may see' }) all!: number;
  @Field(() => Int) up!: number;
  @Field(() => Int, { description: 'DRVMs on them' }) drvms!: number;
  @Field(() => Int, { description: 'Nodes that have the words that were looked for, or a DRVM that has' })
  found!: number;
  @Field(() => Int, { description: 'So many of those found come before the nodes below' }) after!: number;
  @Field(() => [String], { description: 'Of all those found' }) names!: string[];
  @Field(() => Amounts) capacity!: Amounts;
  @Field(() => Amounts) allocated!: Amounts;
  @Field(() => Amounts) used!: Amounts;
  @Field(() => [Node]) nodes!: Node[];
}
