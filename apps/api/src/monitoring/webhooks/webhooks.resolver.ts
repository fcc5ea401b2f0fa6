import { Args, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import {
  byId,
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  itself,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { StateArgs, stateOf } from '../../platform/graphql/state-args.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { DELIVERY_STATES, NewWebhook, WebhookChange, WebhooksService } from './webhooks.service.js';
import {
  NewWebhookInput,
  NewWebhookObject,
  Webhook,
  WebhookChangeInput,
  WebhookDelivery,
  WebhookTest,
} from './webhooks.types.js';

const WebhookConnection = connectionOf(Webhook);
const WebhookDeliveryConnection = connectionOf(WebhookDelivery);

@Resolver()
export class WebhooksResolver {
  constructor(private readonly webhooks: WebhooksService) {}

  @Query(() => WebhookConnection, { name: 'webhooks' })
  async webhookList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<Webhook>> {
    return connection(await this.webhooks.list(actor, pageQuery(args)), byId, itself);
  }

  @Query(() => Webhook)
  webhook(@Reader() actor: Actor, @Args('id', { type: () => ID }) id: string): Promise<Webhook> {
    return this.webhooks.show(actor, id);
  }

  @Query(() => WebhookDeliveryConnection, { description: 'What was sent and what waits, the newest first' })
  async webhookDeliveries(
    @Reader() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
    @Args() { state, ...args }: StateArgs,
  ): Promise<Connection<WebhookDelivery>> {
    const filter = { ...pageQuery(args), state: stateOf(DELIVERY_STATES, state ?? undefined) };
    return connection(await this.webhooks.deliveries(actor, id, filter), byId, itself);
  }

  @Mutation(() => NewWebhookObject)
  createWebhook(@Changer() actor: Actor, @Args('input') input: NewWebhookInput): Promise<NewWebhookObject> {
    return this.webhooks.create(actor, NewWebhook.parse(withoutNulls(input)));
  }

  @Mutation(() => Webhook)
  changeWebhook(
    @Changer() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
    @Args('input') input: WebhookChangeInput,
  ): Promise<Webhook> {
    return this.webhooks.change(actor, id, WebhookChange.parse(withoutNulls(input)));
  }

  @Mutation(() => ID, { description: 'Answers the id of what is gone' })
  async deleteWebhook(@Changer() actor: Actor, @Args('id', { type: () => ID }) id: string): Promise<string> {
    await this.webhooks.remove(actor, id);
    return id;
  }

  @Mutation(() => WebhookTest, { description: 'Sends a test event at once' })
  testWebhook(@Changer() actor: Actor, @Args('id', { type: () => ID }) id: string): Promise<WebhookTest> {
    return this.webhooks.test(actor, id);
  }

  @Mutation(() => Int, { description: 'Puts a delivery back in the line, or all-dead; answers how many' })
  async redeliverWebhook(
    @Changer() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
    @Args('delivery') delivery: string,
  ): Promise<number> {
    return (await this.webhooks.redeliver(actor, id, delivery)).queued;
  }
}
