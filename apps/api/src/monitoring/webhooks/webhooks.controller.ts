import {
  NewWebhookView,
  type Page,
  WebhookDeliveryView,
  WebhookTestView,
  WebhookView,
} from '@drvs/contracts';
import { Delete, Get, Header, Param, Patch, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { DELIVERY_STATES, NewWebhook, WebhookChange, WebhooksService } from './webhooks.service.js';

const DeliveriesQuery = PageQuery.extend({ state: z.enum(DELIVERY_STATES).optional() });

@RestController('api/v1/webhooks', 'webhooks')
export class WebhooksController {
  constructor(private readonly webhooks: WebhooksService) {}

  @Get()
  @Endpoint({ summary: 'List webhooks', response: pageResponse(WebhookView) })
  list(@CurrentActor() actor: Actor, @ParsedQuery(PageQuery) page: PageQuery): Promise<Page<WebhookView>> {
    return this.webhooks.list(actor, page);
  }

  @Post()
  @Header('cache-control', 'no-store')
  @Endpoint({
    summary: 'Create a webhook; its signing secret is shown only once',
    response: NewWebhookView,
    status: 201,
    problems: ['NotFound', 'StateConflict'],
    idempotent: true,
  })
  create(@CurrentActor() actor: Actor, @ParsedBody(NewWebhook) webhook: NewWebhook): Promise<NewWebhookView> {
    return this.webhooks.create(actor, webhook);
  }

  @Get(':id')
  @Endpoint({ summary: 'Show a webhook', response: WebhookView })
  show(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<WebhookView> {
    return this.webhooks.show(actor, id);
  }

  @Patch(':id')
  @Endpoint({ summary: 'Change a webhook', response: WebhookView, idempotent: true })
  change(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedBody(WebhookChange) change: WebhookChange,
  ): Promise<WebhookView> {
    return this.webhooks.change(actor, id, change);
  }

  @Delete(':id')
  @Endpoint({ summary: 'Delete a webhook', status: 204, idempotent: true })
  remove(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<void> {
    return this.webhooks.remove(actor, id);
  }

  @Post(':id/test')
  @Endpoint({ summary: 'Send a test event at once', response: WebhookTestView })
  test(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<WebhookTestView> {
    return this.webhooks.test(actor, id);
  }

  @Get(':id/deliveries')
  @Endpoint({
    summary: "List a webhook's past and pending deliveries, newest first",
    response: pageResponse(WebhookDeliveryView),
  })
  deliveries(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedQuery(DeliveriesQuery) query: z.infer<typeof DeliveriesQuery>,
  ): Promise<Page<WebhookDeliveryView>> {
    return this.webhooks.deliveries(actor, id, query);
  }

  @Post(':id/deliveries/:delivery/redeliver')
  @Endpoint({
    summary: 'Send a delivery again; `all-dead` selects all that were given up',
    response: z.object({ queued: z.int() }),
    status: 202,
    idempotent: true,
  })
  redeliver(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @Param('delivery') delivery: string,
  ): Promise<{ queued: number }> {
    return this.webhooks.redeliver(actor, id, delivery);
  }
}
