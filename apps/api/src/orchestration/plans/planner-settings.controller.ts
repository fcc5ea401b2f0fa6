import { PlannerSettingsView } from '@drvs/contracts';
import { Get, Patch } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { PlannerChange } from './planner-settings.js';
import { PlannerSettings } from './planner-settings.service.js';

@RestController('api/v1/planner', 'plans')
export class PlannerSettingsController {
  constructor(private readonly settings: PlannerSettings) {}

  @Get()
  @Endpoint({
    summary: 'Show the planner settings: modes, time windows and policy values',
    response: PlannerSettingsView,
  })
  show(@CurrentActor() actor: Actor): Promise<PlannerSettingsView> {
    return this.settings.show(actor);
  }

  @Patch()
  @Endpoint({
    summary: 'Change planner settings; null restores a default, and contradictory settings are rejected',
    response: PlannerSettingsView,
    idempotent: true,
  })
  change(
    @CurrentActor() actor: Actor,
    @ParsedBody(PlannerChange) change: PlannerChange,
    @IfMatch() generation: number | null,
  ): Promise<PlannerSettingsView> {
    return this.settings.change(actor, change, generation);
  }
}
