import { UpgradePlanView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { UpgradeRequest } from './maintenance-request.js';
import { Upgrades } from './upgrade.service.js';

const UpgradePlan = objectType('UpgradePlan', UpgradePlanView, {
  nodes: 'UpgradeNode',
  restarts: 'UpgradeRestart',
});
const UpgradeInput = inputType('UpgradeInput', UpgradeRequest);
type UpgradeInput = InstanceType<typeof UpgradeInput>;

@Resolver()
export class UpgradeResolver {
  constructor(private readonly upgrades: Upgrades) {}

  @Query(() => UpgradePlan, { description: "How the nodes would be upgraded to the API's version" })
  upgradePlan(
    @Reader() actor: Actor,
    @Args('allowUnprotected', { type: () => Boolean, nullable: true }) allowUnprotected?: boolean,
    @Args('suspend', { type: () => Boolean, nullable: true }) suspend?: boolean,
  ): Promise<UpgradePlanView> {
    return this.upgrades.plan(actor, allowUnprotected ?? false, suspend);
  }

  @Mutation(() => Operation, {
    description: "Upgrades the nodes to the API's version, one at a time, or resumes the unfinished upgrade",
  })
  async upgradeNodes(
    @Changer() actor: Actor,
    @Args('input', { type: () => UpgradeInput }) input: UpgradeInput,
  ): Promise<Operation> {
    return operationObject(await this.upgrades.run(actor, UpgradeRequest.parse(withoutNulls(input))));
  }
}
