import { parseInstant } from '@drvs/input';
import { Args, Context, Query, Resolver, Subscription } from '@nestjs/graphql';
import { z } from 'zod';
import { NodeObjects } from '../../cluster/nodes/node-objects.js';
import { Node } from '../../cluster/nodes/nodes.types.js';
import type { GraphqlContext } from '../../identity/auth/graphql-session.js';
import { live } from '../../identity/auth/graphql-subscription.js';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import { changes } from '../../platform/graphql/changes.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { foundPage } from '../../platform/graphql/found-page.js';
import { ClusterMaps, type MapSearch } from './cluster-map.service.js';
import { ClusterMap, NodePage } from './cluster-map.types.js';

const NODES_SHOWN = 50;
const MAX_NODES_SHOWN = 200;

const Search = foundPage(
  z.string().max(100).describe('A part of the name of a node, or of a DRVM on it'),
  NODES_SHOWN,
  MAX_NODES_SHOWN,
);

/** Nodes, and what happens. */
@Resolver()
export class ClusterMapResolver {
  constructor(
    private readonly reads: NodeObjects,
    private readonly maps: ClusterMaps,
  ) {}

  @Query(() => ClusterMap)
  clusterMap(@Reader() actor: Actor, @ParsedArgs(Search) search: MapSearch): Promise<ClusterMap> {
    return this.maps.map(actor, search);
  }

  @Query(() => NodePage, { description: 'The nodes of `clusterMap`, without the totals of the cluster' })
  nodePage(@Reader() actor: Actor, @ParsedArgs(Search) search: MapSearch): Promise<NodePage> {
    return this.maps.page(actor, search);
  }

  @Query(() => ClusterMap, {
    description: 'The map at a past time, as far as telemetry recorded it',
  })
  clusterAt(
    @Reader() actor: Actor,
    @Args('at', { description: 'ISO 8601' }) at: string,
    @ParsedArgs(Search) search: MapSearch,
  ): Promise<ClusterMap> {
    return this.maps.mapAt(actor, parseInstant(at), search);
  }

  @Subscription(() => ClusterMap, {
    name: 'clusterMap',
    resolve: (map: ClusterMap) => map,
    description: 'The cluster map on each change, at most once a second',
  })
  clusterMapLive(
    @Context() context: GraphqlContext,
    @ParsedArgs(Search) search: MapSearch,
  ): AsyncIterableIterator<ClusterMap> {
    return live(context, (actor, signal) => changes(() => this.maps.map(actor, search), signal));
  }

  @Subscription(() => [Node], {
    resolve: (nodes: Node[]) => nodes,
    description: 'All nodes that the viewer may see, on each change, at most once a second',
  })
  telemetry(@Context() context: GraphqlContext): AsyncIterableIterator<Node[]> {
    return live(context, (actor, signal) => changes(() => this.reads.telemetry(actor), signal));
  }
}
