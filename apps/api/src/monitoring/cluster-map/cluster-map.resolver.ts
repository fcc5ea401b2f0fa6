import { parseInstant } from '@drvs/input';
import { Args, ArgsType, Context, Field, Int, Query, Resolver, Subscription } from '@nestjs/graphql';
import { NodeObjects } from '../../cluster/nodes/node-objects.js';
import { Node } from '../../cluster/nodes/nodes.types.js';
import type { GraphqlContext } from '../../identity/auth/graphql-session.js';
import { live } from '../../identity/auth/graphql-subscription.js';
import type { Actor } from '../../platform/access/actor.js';
import { changes } from '../../platform/graphql/changes.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { foundPage } from '../../platform/graphql/found-page.js';
import { ClusterMaps, type MapSearch } from './cluster-map.service.js';
import { ClusterMap, NodePage } from './cluster-map.types.js';

const NODES_SHOWN = 50;
const MAX_NODES_SHOWN = 200;

@ArgsType()
class ClusterMapArgs {
  @Field(() => String, { nullable: true, description: 'A part of the name of a node, or of a DRVM on it' })
  words?: string;
  @Field(() => Int, { nullable: true, description: 'The number of matches to skip' }) after?: number;
  @Field(() => Int, {
    nullable: true,
    description: `At most ${MAX_NODES_SHOWN}; default ${NODES_SHOWN}`,
  })
  first?: number;
}

@ArgsType()
class ClusterAtArgs extends ClusterMapArgs {
  @Field(() => String, { description: 'ISO 8601' }) at!: string;
}

const MapSearchOf = foundPage({ wordsLength: 100, first: NODES_SHOWN, maxFirst: MAX_NODES_SHOWN });

/** Nodes, and what happens. */
@Resolver()
export class ClusterMapResolver {
  constructor(
    private readonly reads: NodeObjects,
    private readonly maps: ClusterMaps,
  ) {}

  @Query(() => ClusterMap)
  clusterMap(@Reader() actor: Actor, @Args() search: ClusterMapArgs): Promise<ClusterMap> {
    return this.maps.map(actor, MapSearchOf.parse(search));
  }

  @Query(() => NodePage, { description: 'The nodes of `clusterMap`, without the totals of the cluster' })
  nodePage(@Reader() actor: Actor, @Args() search: ClusterMapArgs): Promise<NodePage> {
    return this.maps.page(actor, MapSearchOf.parse(search));
  }

  @Query(() => ClusterMap, {
    description: 'The map at a past time, as far as telemetry recorded it',
  })
  clusterAt(@Reader() actor: Actor, @Args() { at, ...search }: ClusterAtArgs): Promise<ClusterMap> {
    return this.maps.mapAt(actor, parseInstant(at), MapSearchOf.parse(search));
  }

  @Subscription(() => ClusterMap, {
    name: 'clusterMap',
    resolve: (map: ClusterMap) => map,
    description: 'The cluster map on each change, at most once a second',
  })
  clusterMapLive(
    @Context() context: GraphqlContext,
    @Args() search: ClusterMapArgs,
  ): AsyncIterableIterator<ClusterMap> {
    const asked: MapSearch = MapSearchOf.parse(search);
    return live(context, (actor, signal) => changes(() => this.maps.map(actor, asked), signal));
  }

  @Subscription(() => [Node], {
    resolve: (nodes: Node[]) => nodes,
    description: 'All nodes that the viewer may see, on each change, at most once a second',
  })
  telemetry(@Context() context: GraphqlContext): AsyncIterableIterator<Node[]> {
    return live(context, (actor, signal) => changes(() => this.reads.telemetry(actor), signal));
  }
}
