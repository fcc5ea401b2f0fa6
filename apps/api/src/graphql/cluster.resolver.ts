import { setTimeout as delay } from 'node:timers/promises';
import type { EventView } from '@drvs/contracts';
import { Args, ArgsType, Context, Field, Int, Query, Resolver, Subscription } from '@nestjs/graphql';
import { z } from 'zod';
import type { Actor } from '../auth/actor.js';
import { EventStream } from '../event-stream/event-stream.service.js';
import { EventsService } from '../events/events.service.js';
import { decodeCursor, encodeCursor } from '../http/paging.js';
import { ClusterMaps, type MapSearch } from './cluster-map.service.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  EventConnection,
  NodeConnection,
  pageQuery,
} from './connections.js';
import { foundPage } from './found-page.js';
import { GraphReads } from './graph-reads.service.js';
import { live } from './live.js';
import { ClusterMap, Event, Node } from './object-types.js';
import { type GraphqlContext, Reader } from './session.js';

/** A live picture is sent at most this often, and only when it has changed. */
const PICTURE_EVERY_MS = 1_000;
const EventNumber = z.string().regex(/^\d{1,18}$/);

const NODES_SHOWN = 50;
const NODES_SHOWN_MAX = 200;

@ArgsType()
class ClusterMapArgs {
  @Field(() => String, { nullable: true, description: 'A part of the name of a node, or of a DRVM on it' })
  words?: string;
  @Field(() => Int, { nullable: true, description: 'So many of those found are passed over' }) after?: number;
  @Field(() => Int, {
    nullable: true,
    description: `At most ${NODES_SHOWN_MAX}; ${NODES_SHOWN} where it is not said`,
  })
  first?: number;
}

@ArgsType()
class ClusterAtArgs extends ClusterMapArgs {
  @Field(() => String, { description: 'ISO 8601' }) at!: string;
}

const MapSearchOf = foundPage({ wordsLength: 100, first: NODES_SHOWN, firstMax: NODES_SHOWN_MAX });

/** Nodes, and what happens. */
@Resolver(() => Node)
export class ClusterResolver {
  constructor(
    private readonly reads: GraphReads,
    private readonly maps: ClusterMaps,
    private readonly events: EventsService,
    private readonly stream: EventStream,
  ) {}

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

  @Query(() => ClusterMap)
  clusterMap(@Reader() actor: Actor, @Args() search: ClusterMapArgs): Promise<ClusterMap> {
    return this.maps.look(actor, MapSearchOf.parse(search));
  }

  @Query(() => ClusterMap, {
    description: 'The map as it was at a time of the past, as far as it was measured',
  })
  clusterAt(@Reader() actor: Actor, @Args() { at, ...search }: ClusterAtArgs): Promise<ClusterMap> {
    return this.maps.lookBack(actor, new Date(at), MapSearchOf.parse(search));
  }

  @Query(() => EventConnection, { name: 'events', description: 'The newest first' })
  async eventList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Event>> {
    const { limit, cursor } = pageQuery(args);
    const rows = await this.events.latest(actor, decodeCursor(cursor, EventNumber), limit + 1);
    const items = rows.slice(0, limit);
    const nextCursor = rows.length > limit ? encodeCursor(items.at(-1)?.id ?? '0') : null;
    return connection({ items, nextCursor }, ({ id }) => encodeCursor(id), inGraph);
  }

  @Subscription(() => ClusterMap, {
    name: 'clusterMap',
    resolve: (map: ClusterMap) => map,
    description: 'The same once a second at most, when something of it has changed',
  })
  clusterMapLive(
    @Context() context: GraphqlContext,
    @Args() search: ClusterMapArgs,
  ): AsyncIterableIterator<ClusterMap> {
    const asked: MapSearch = MapSearchOf.parse(search);
    return live(context, (actor, signal) => changes(() => this.maps.look(actor, asked), signal));
  }

  @Subscription(() => [Node], {
    resolve: (nodes: Node[]) => nodes,
    description:
      'All nodes that the viewer may see, once a second at most, when something of them has changed',
  })
  telemetry(@Context() context: GraphqlContext): AsyncIterableIterator<Node[]> {
    return live(context, (actor, signal) => changes(() => this.reads.telemetry(actor), signal));
  }

  @Subscription(() => Event, { name: 'events', resolve: inGraph })
  eventsLive(@Context() context: GraphqlContext): AsyncIterableIterator<EventView> {
    return live(context, (actor, signal) => this.stream.follow(actor, null, signal));
  }
}

function inGraph(event: EventView): Event {
  return { ...event, data: JSON.stringify(event.data) };
}

/** What `look` sees, at once and then whenever it is another picture than before. */
export async function* changes<T>(look: () => Promise<T>, signal: AbortSignal): AsyncGenerator<T> {
  for (let last = ''; !signal.aborted; ) {
    const picture = await look();
    const now = JSON.stringify(picture);
    if (now !== last) yield picture;
    last = now;
    await delay(PICTURE_EVERY_MS, undefined, { signal });
  }
}
