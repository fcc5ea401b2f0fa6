import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, OptionalArg } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { NeighboursService } from './neighbours.service.js';
import { NodeObjects } from './node-objects.js';
import { NodeChange, NodesService } from './nodes.service.js';
import { LabelInput, Neighbours, Node, NodeConnection } from './nodes.types.js';

@Resolver()
export class NodesResolver {
  constructor(
    private readonly reads: NodeObjects,
    private readonly service: NodesService,
    private readonly neighbours: NeighboursService,
  ) {}

  @Query(() => NodeConnection)
  async nodes(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Node>> {
    return connection(await this.reads.nodes(actor, pageQuery(args)), 'name');
  }

  @Query(() => Node, { nullable: true })
  node(@Reader() actor: Actor, @Args('name') name: string): Promise<Node | null> {
    return this.reads.node(actor, name);
  }

  @Query(() => Neighbours, { description: 'The gossip state between this node and the others' })
  nodeNeighbours(@Reader() actor: Actor, @IdArg('node') node: string): Promise<Neighbours> {
    return this.neighbours.of(actor, node);
  }

  @Mutation(() => Node, { nullable: true })
  async setNodeLabels(
    @Changer() actor: Actor,
    @IdArg('node') node: string,
    @Args('labels', { type: () => [LabelInput] }) labels: LabelInput[],
    @GenerationArg() generation: number | null,
  ): Promise<Node | null> {
    const change = NodeChange.parse({
      labels: Object.fromEntries(labels.map(({ key, value }) => [key, value ?? null])),
    });
    await this.service.change(actor, node, change, generation);
    return this.reads.node(actor, node);
  }

  @Mutation(() => String, {
    description: 'Removes an empty node; a lost one needs force, and its name repeated in confirm',
  })
  async removeNode(
    @Changer() actor: Actor,
    @IdArg('node') node: string,
    @Args('force', { type: () => Boolean, defaultValue: false }) force: boolean,
    @OptionalArg('confirm', String) confirm: string | undefined,
    @GenerationArg() generation: number | null,
  ): Promise<string> {
    await this.service.remove(actor, node, generation, { force, confirm: confirm ?? null });
    return node;
  }
}
