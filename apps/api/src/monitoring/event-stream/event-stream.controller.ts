import { DrvsError, EventView, type Page } from '@drvs/contracts';
import { Get, Headers, Req, Res } from '@nestjs/common';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { EventsService } from '../../platform/events/events.service.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { decodeCursor, PageQuery, pageOf } from '../../platform/http/paging.js';
import { StreamedResponse } from '../../platform/http/streamed-response.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { RateLimits } from '../../platform/rate-limits/rate-limits.js';
import { EventStream } from './event-stream.service.js';

const EventNumber = z.string().regex(/^\d{1,18}$/, 'the id of an event');
const EventQuery = PageQuery.extend({
  /** Only those after this event. */
  since: EventNumber.optional(),
  order: z.enum(['oldest', 'newest']).default('oldest'),
});
/** A comment is sent this often, so that neither end nor what is between takes the silence for an end. */
const COMMENT_EVERY_MS = 15_000;

@RestController('api/v1/events', 'events')
export class EventStreamController {
  constructor(
    private readonly events: EventsService,
    private readonly stream: EventStream,
    private readonly limits: RateLimits,
  ) {}

  @Get()
  @Endpoint({
    summary: 'List or stream events',
    description:
      'Oldest first, or newest first with `order=newest`. To poll, pass the id of the last event as ' +
      '`since`. With `Accept: text/event-stream` the response is a stream of server-sent events, which ' +
      'resumes after `Last-Event-ID`.',
    response: pageResponse(EventView),
    media: { type: 'text/event-stream' },
  })
  async list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(EventQuery) query: z.infer<typeof EventQuery>,
    @Headers('accept') accept: string | undefined,
    @Headers('last-event-id') lastEventId: string | undefined,
    @Req() request: FastifyRequest,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    if (!accept?.includes('text/event-stream')) {
      await reply.send(await this.#page(actor, query));
      return;
    }
    if (lastEventId !== undefined && !EventNumber.safeParse(lastEventId).success) {
      throw new DrvsError('InvalidInput', 'Last-Event-ID is not the id of an event', {
        field: 'Last-Event-ID',
      });
    }
    const freeSlot = this.limits.subscriptions.take(actor);
    await this.#serve(actor, lastEventId ?? query.since ?? null, request, reply).finally(freeSlot);
  }

  async #page(
    actor: Actor,
    { since, order, limit, cursor }: z.infer<typeof EventQuery>,
  ): Promise<Page<EventView>> {
    const from = decodeCursor(cursor, EventNumber);
    const rows =
      order === 'newest'
        ? await this.events.latest(actor, from, limit + 1, since ?? null)
        : await this.events.since(actor, from ?? since ?? null, limit + 1);
    return pageOf(
      rows,
      limit,
      ({ id }) => id,
      (view) => view,
    );
  }

  /** Server-sent events (WHATWG HTML, 9.2). */
  async #serve(
    actor: Actor,
    since: string | null,
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<void> {
    const end = new AbortController();
    const signal = AbortSignal.any([hangUpSignal(reply), end.signal]);
    const headers = { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' };
    const response = new StreamedResponse(reply, headers, signal);
    response.begin();
    const comment = (text: string): boolean => reply.raw.write(`: ${text}\n\n`);
    comment('connected');
    const comments = setInterval(() => comment('alive'), COMMENT_EVERY_MS);
    request.onRevoked = () => end.abort();
    try {
      for await (const event of this.stream.follow(actor, since, signal)) {
        await response.write(`id: ${event.id}\nevent: ${event.kind}\ndata: ${JSON.stringify(event)}\n\n`);
      }
    } catch (error) {
      if (!signal.aborted) request.log.warn({ err: error }, 'an event stream was interrupted');
    } finally {
      clearInterval(comments);
      response.end();
    }
  }
}
