import { NodePowerView, PowerModelView, PowerReadingView } from '@drvs/contracts';
import { Args, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { jsonText, objectType } from '../../platform/graphql/derived-types.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { fromZod } from '../../platform/http/problem.filter.js';
import { parseJson } from '../../platform/http/valid-input.js';
import { PowerAdmin } from './power-admin.service.js';
import { PowerChange, PowerSwitch } from './power-requests.js';

const NodePower = objectType(
  'NodePower',
  NodePowerView.omit({ model: true }).extend({
    ...PowerModelView.pick({ idleWatts: true, fullWatts: true }).shape,
    settings: jsonText("The driver's settings without secrets"),
  }),
);
type NodePower = InstanceType<typeof NodePower>;

const PowerReading = objectType('PowerReading', PowerReadingView);

/** Power and energy of nodes. */
@Resolver(() => NodePower)
export class PowerResolver {
  constructor(private readonly power: PowerAdmin) {}

  @Query(() => [NodePower], { name: 'power' })
  async powerOfAll(@Reader() actor: Actor): Promise<NodePower[]> {
    return (await this.power.list(actor)).map(powerObject);
  }

  @Query(() => NodePower)
  async nodePower(@Reader() actor: Actor, @Args('node') node: string): Promise<NodePower> {
    return powerObject(await this.power.show(actor, node));
  }

  @Mutation(() => NodePower, {
    description:
      'settings, secret and model are JSON, as REST takes them: the text "null" removes a secret or a model. Secrets are never shown again',
  })
  async setNodePower(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @Args('driver', { type: () => String, nullable: true }) driver?: string,
    @Args('settings', { type: () => String, nullable: true }) settings?: string,
    @Args('secret', { type: () => String, nullable: true }) secret?: string,
    @Args('automatic', { type: () => Boolean, nullable: true }) automatic?: boolean,
    @Args('model', { type: () => String, nullable: true }) model?: string,
    @Args('generation', { type: () => Int, nullable: true }) generation?: number,
  ): Promise<NodePower> {
    const change = {
      ...withoutNulls({ driver, automatic, settings: json(settings, 'settings') }),
      secret: json(secret, 'secret'),
      model: json(model, 'model'),
    };
    return powerObject(await this.power.set(actor, node, parsed(PowerChange, change), generation ?? null));
  }

  @Mutation(() => PowerReading, {
    description: "Reads a node's power state through its driver, without changing it",
  })
  testNodePower(@Changer() actor: Actor, @Args('node') node: string): Promise<PowerReadingView> {
    return this.power.test(actor, node);
  }

  @Mutation(() => Operation, {
    description:
      "on, or off for a drained node; with force set to the node's name, also off for one that is not drained",
  })
  async switchNodePower(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @Args('power') power: string,
    @Args('force', { type: () => String, nullable: true }) force?: string,
    @Args('open', { type: () => Boolean, nullable: true }) open?: boolean,
  ): Promise<Operation> {
    const request = parsed(PowerSwitch, withoutNulls({ power, force, open }));
    return operationObject(await this.power.switch(actor, node, request));
  }
}

const powerObject = ({ settings, model, ...view }: NodePowerView): NodePower => ({
  ...view,
  settings: JSON.stringify(settings),
  idleWatts: model.idleWatts,
  fullWatts: model.fullWatts,
});

function parsed<T extends z.ZodType>(schema: T, value: unknown): z.infer<T> {
  const outcome = schema.safeParse(value);
  if (outcome.success) return outcome.data;
  throw fromZod(outcome.error);
}

function json(text: string | null | undefined, field: string): unknown {
  return text == null ? undefined : parseJson(text, field);
}
