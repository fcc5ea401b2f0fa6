import { UpgradePlanView } from '@drvs/contracts';
import { Mutation, Query, Resolver } from '@nestjs/graphql';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, ParsedArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { UpgradeRequest } from './maintenance-request.js';
import { Upgrades } from './upgrade.service.js';

const UpgradePlan = objectType('UpgradePlan', UpgradePlanView, {
  nodes: 'UpgradeNode',
  restarts: 'UpgradeRestart',
});
const UpgradeInput = inputType('UpgradeInput', UpgradeRequest);

@Resolver()
export class UpgradeResolver {
  constructor(private readonly upgrades: Upgrades) {}

  @Query(() => UpgradePlan, { description: "How the nodes would be upgraded to the API's version" })
  upgradePlan(
    @Reader() actor: Actor,
    @OptionalArg('allowUnprotected', Boolean) allowUnprotected?: boolean,
    @OptionalArg('suspend', Boolean) suspend?: boolean,
  ): Promise<UpgradePlanView> {
    return this.upgrades.plan(actor, allowUnprotected, suspend);
  }

  @Mutation(() => Operation, {
    description: "Upgrades the nodes to the API's version, one at a time, or resumes the unfinished upgrade",
  })
  upgradeNodes(
    @Changer() actor: Actor,
    @ParsedArg('input', UpgradeInput) input: UpgradeRequest,
  ): Promise<Operation> {
    return this.upgrades.run(actor, input);
  }
}
