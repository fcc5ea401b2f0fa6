import { OperationView, UpgradePlanView } from '@drvs/contracts';
import { Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { UpgradePlanRequest, UpgradeRequest } from './maintenance-request.js';
import { Upgrades } from './upgrade.service.js';

@RestController('api/v1/upgrade', 'nodes')
export class UpgradeController {
  constructor(private readonly upgrades: Upgrades) {}

  @Post('plan')
  @Endpoint({
    summary: "Show how the nodes would be upgraded to the API's version; nothing is changed",
    response: UpgradePlanView,
    problems: ['StateConflict'],
  })
  plan(
    @CurrentActor() actor: Actor,
    @ParsedBody(UpgradePlanRequest) { allowUnprotected, suspend }: UpgradePlanRequest,
  ): Promise<UpgradePlanView> {
    return this.upgrades.plan(actor, allowUnprotected, suspend);
  }

  @Post()
  @Endpoint({
    summary: "Upgrade the nodes to the API's version, one at a time, or resume the unfinished upgrade",
    description: 'The operation lists in `awaits` the node on which the new agent is to be installed.',
    ...STARTS_OPERATION,
    problems: ['StateConflict', 'OperationUnderWay'],
  })
  run(
    @CurrentActor() actor: Actor,
    @ParsedBody(UpgradeRequest) request: UpgradeRequest,
  ): Promise<OperationView> {
    return this.upgrades.run(actor, request);
  }
}
