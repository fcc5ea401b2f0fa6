import { EventView } from '@drvs/contracts';
import { Args, Context, Query, Resolver, Subscription } from '@nestjs/graphql';
import { z } from 'zod';
import type { GraphqlContext } from '../../identity/auth/graphql-session.js';
import { live } from '../../identity/auth/graphql-subscription.js';
import type { Actor } from '../../platform/access/actor.js';
import { EventsService } from '../../platform/events/events.service.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { jsonText, objectType } from '../../platform/graphql/derived-types.js';
import { decodeCursor, pageOf } from '../../platform/http/paging.js';
import { EventStream } from './event-stream.service.js';

const Event = objectType('Event', EventView.extend({ data: jsonText('The names and numbers in the text') }));
type Event = InstanceType<typeof Event>;

const EventConnection = connectionOf(Event);

function inGraph(event: EventView): Event {
  return { ...event, data: JSON.stringify(event.data) };
}

const EventNumber = z.string().regex(/^\d{1,18}$/);

@Resolver()
export class EventsResolver {
  constructor(
    private readonly events: EventsService,
    private readonly stream: EventStream,
  ) {}

  @Query(() => EventConnection, { name: 'events', description: 'Newest first' })
  async eventList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Event>> {
    const { limit, cursor } = pageQuery(args);
    const rows = await this.events.latest(actor, decodeCursor(cursor, EventNumber), limit + 1);
    return connection(
      pageOf(rows, limit, ({ id }) => id, inGraph),
      'id',
    );
  }

  @Subscription(() => Event, { name: 'events', resolve: inGraph })
  eventsLive(@Context() context: GraphqlContext): AsyncIterableIterator<EventView> {
    return live(context, (actor, signal) => this.stream.follow(actor, null, signal));
  }
}
