import { OperationView, UpgradePlanView } from '@drvs/contracts';
import { Body, Controller, HttpCode, Post } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { UpgradePlanRequest, UpgradeRequest } from './maintenance-request.js';
import { Upgrades } from './upgrade.service.js';

@ApiTags('nodes')
@Controller('api/v1/upgrade')
export class UpgradeController {
  constructor(private readonly upgrades: Upgrades) {}

  @Post('plan')
  @HttpCode(200)
  @Endpoint({
    summary: "Show how the nodes would be upgraded to the API's version; nothing is changed",
    body: UpgradePlanRequest,
    response: UpgradePlanView,
  })
  plan(
    @CurrentActor() actor: Actor,
    @Body(new ZodPipe(UpgradePlanRequest)) { allowUnprotected }: UpgradePlanRequest,
  ): Promise<UpgradePlanView> {
    return this.upgrades.plan(actor, allowUnprotected);
  }

  @Post()
  @HttpCode(202)
  @Endpoint({
    summary: "Upgrade the nodes to the API's version, one at a time, or resume the unfinished upgrade",
    description: 'The operation lists in `awaits` the node on which the new agent is to be installed.',
    body: UpgradeRequest,
    ...STARTS_OPERATION,
    problems: ['StateConflict', 'OperationUnderWay'],
  })
  run(
    @CurrentActor() actor: Actor,
    @Body(new ZodPipe(UpgradeRequest)) request: UpgradeRequest,
  ): Promise<OperationView> {
    return this.upgrades.run(actor, request);
  }
}
