import { DrvmRulesView } from '@drvs/contracts';
import { Get, Param, Patch } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { DrvmRulesChange } from './drvm-rules.js';
import { DrvmRules } from './drvm-rules.service.js';

@RestController('api/v1/drvms/:drvm/rules', 'drvms')
export class DrvmRulesController {
  constructor(private readonly rules: DrvmRules) {}

  @Get()
  @Endpoint({
    summary: "Show a DRVM's placement rules, and which of them its slices violate",
    response: DrvmRulesView,
  })
  show(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<DrvmRulesView> {
    return this.rules.show(actor, reference);
  }

  @Patch()
  @Endpoint({
    summary: "Change a DRVM's placement rules; nothing moves, and the response lists the violations",
    description:
      'Each list that is given replaces the current one. New slices follow the rules; a balance moves those that violate them.',
    response: DrvmRulesView,
    idempotent: true,
  })
  change(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(DrvmRulesChange) change: DrvmRulesChange,
    @IfMatch() generation: number | null,
  ): Promise<DrvmRulesView> {
    return this.rules.change(actor, reference, change, generation);
  }
}
