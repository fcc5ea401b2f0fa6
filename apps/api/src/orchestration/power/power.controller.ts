import { NodePowerView, OperationView, PowerReadingView } from '@drvs/contracts';
import { Get, Param, Patch, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { PowerAdmin } from './power-admin.service.js';
import { PowerChange, PowerSwitch } from './power-requests.js';

@RestController('api/v1', 'power')
export class PowerController {
  constructor(private readonly power: PowerAdmin) {}

  @Get('power')
  @Endpoint({
    summary: 'List the power state, driver and draw of every node',
    response: z.array(NodePowerView),
  })
  list(@CurrentActor() actor: Actor): Promise<NodePowerView[]> {
    return this.power.list(actor);
  }

  @Get('nodes/:node/power')
  @Endpoint({ summary: 'Show the power state, driver and draw of a node', response: NodePowerView })
  show(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<NodePowerView> {
    return this.power.show(actor, reference);
  }

  @Patch('nodes/:node/power')
  @Endpoint({
    summary: "Set a node's power driver and power model; secrets are stored encrypted and never shown",
    response: NodePowerView,
    idempotent: true,
  })
  set(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(PowerChange) change: PowerChange,
    @IfMatch() generation: number | null,
  ): Promise<NodePowerView> {
    return this.power.set(actor, reference, change, generation);
  }

  @Post('nodes/:node/power/test')
  @Endpoint({
    summary: "Read a node's power state through its driver, without changing it",
    response: PowerReadingView,
    problems: ['StateConflict'],
  })
  test(@CurrentActor() actor: Actor, @Param('node') reference: string): Promise<PowerReadingView> {
    return this.power.test(actor, reference);
  }

  @Post('nodes/:node/power')
  @Endpoint({
    summary: 'Power a node on, or a drained node off',
    description: "With `force` set to the node's name, also a node that still holds slices.",
    ...STARTS_OPERATION,
    problems: ['StateConflict', 'OperationUnderWay'],
  })
  switch(
    @CurrentActor() actor: Actor,
    @Param('node') reference: string,
    @ParsedBody(PowerSwitch) request: PowerSwitch,
  ): Promise<OperationView> {
    return this.power.switch(actor, reference, request);
  }
}
