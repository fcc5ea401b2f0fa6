import { NewWebhookView, WebhookDeliveryView, WebhookTestView, WebhookView } from '@drvs/contracts';
import { Args, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { StateArgs, stateOf } from '../../platform/graphql/state-args.js';
import { DELIVERY_STATES, NewWebhook, WebhookChange, WebhooksService } from './webhooks.service.js';

const Webhook = objectType('Webhook', WebhookView);

const NewWebhookObject = objectType('NewWebhookObject', NewWebhookView);

const WebhookDelivery = objectType('WebhookDelivery', WebhookDeliveryView, { webhook: ID, event: ID });

const WebhookTest = objectType('WebhookTest', WebhookTestView);

const NewWebhookInput = inputType('NewWebhookInput', NewWebhook);

const WebhookChangeInput = inputType('WebhookChangeInput', WebhookChange);

const WebhookConnection = connectionOf(Webhook);
const WebhookDeliveryConnection = connectionOf(WebhookDelivery);

@Resolver()
export class WebhooksResolver {
  constructor(private readonly webhooks: WebhooksService) {}

  @Query(() => WebhookConnection, { name: 'webhooks' })
  async webhookList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<WebhookView>> {
    return connection(await this.webhooks.list(actor, pageQuery(args)), 'id');
  }

  @Query(() => Webhook)
  webhook(@Reader() actor: Actor, @IdArg('id') id: string): Promise<WebhookView> {
    return this.webhooks.show(actor, id);
  }

  @Query(() => WebhookDeliveryConnection, {
    description: "List a webhook's past and pending deliveries, newest first",
  })
  async webhookDeliveries(
    @Reader() actor: Actor,
    @IdArg('id') id: string,
    @Args() { state, ...args }: StateArgs,
  ): Promise<Connection<WebhookDeliveryView>> {
    const filter = { ...pageQuery(args), state: stateOf(DELIVERY_STATES, state ?? undefined) };
    return connection(await this.webhooks.deliveries(actor, id, filter), 'id');
  }

  @Mutation(() => NewWebhookObject)
  createWebhook(
    @Changer() actor: Actor,
    @ParsedArg('input', NewWebhookInput) input: NewWebhook,
  ): Promise<NewWebhookView> {
    return this.webhooks.create(actor, input);
  }

  @Mutation(() => Webhook)
  changeWebhook(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @ParsedArg('input', WebhookChangeInput) input: WebhookChange,
  ): Promise<WebhookView> {
    return this.webhooks.change(actor, id, input);
  }

  @Mutation(() => ID, { description: 'Returns the id of the deleted webhook' })
  async deleteWebhook(@Changer() actor: Actor, @IdArg('id') id: string): Promise<string> {
    await this.webhooks.remove(actor, id);
    return id;
  }

  @Mutation(() => WebhookTest, { description: 'Sends a test event at once' })
  testWebhook(@Changer() actor: Actor, @IdArg('id') id: string): Promise<WebhookTestView> {
    return this.webhooks.test(actor, id);
  }

  @Mutation(() => Int, {
    description: 'Queues a delivery again, or with all-dead all that were given up; returns their number',
  })
  async redeliverWebhook(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @Args('delivery') delivery: string,
  ): Promise<number> {
    return (await this.webhooks.redeliver(actor, id, delivery)).queued;
  }
}
