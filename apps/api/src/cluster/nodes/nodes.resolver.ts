import { Args, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { encodeCursor } from '../../platform/http/paging.js';
import { NodeObjects } from './node-objects.js';
import { Node, NodeConnection } from './nodes.types.js';

@Resolver()
export class NodesResolver {
  constructor(private readonly reads: NodeObjects) {}

  @Query(() => NodeConnection)
  async nodes(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Node>> {
    return connection(
      await this.reads.nodes(actor, pageQuery(args)),
      ({ name }) => encodeCursor(name),
      (node) => node,
    );
  }

  @Query(() => Node, { nullable: true })
  node(@Reader() actor: Actor, @Args('name') name: string): Promise<Node | null> {
    return this.reads.node(actor, name);
  }
}
