import { NodePowerView, PowerModelView, PowerReadingView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { jsonText, objectType } from '../../platform/graphql/derived-types.js';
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

const Json = jsonText().optional();
const PowerArgs = PowerChange.extend({ settings: Json, secret: Json, model: Json });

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
    @ParsedArgs(PowerArgs) { settings, secret, model, ...rest }: z.infer<typeof PowerArgs>,
    @GenerationArg() generation: number | null,
  ): Promise<NodePower> {
    const change = PowerChange.parse({
      ...rest,
      settings: json(settings, 'settings') ?? undefined,
      secret: json(secret, 'secret'),
      model: json(model, 'model'),
    });
    return powerObject(await this.power.set(actor, node, change, generation));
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
  switchNodePower(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @ParsedArgs(PowerSwitch) request: z.infer<typeof PowerSwitch>,
  ): Promise<Operation> {
    return this.power.switch(actor, node, request);
  }
}

const powerObject = ({ settings, model, ...view }: NodePowerView): NodePower => ({
  ...view,
  settings: JSON.stringify(settings),
  idleWatts: model.idleWatts,
  fullWatts: model.fullWatts,
});

const json = (text: string | undefined, field: string): unknown =>
  text === undefined ? undefined : parseJson(text, field);
