import { DrvmLimitsView } from '@drvs/contracts';
import { Get, Param, Patch, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { DrvmKeys, RotatedKeys } from './drvm-keys.service.js';
import { DrvmLimits, DrvmLimitsChange } from './drvm-limits.service.js';

/** What the containers of a DRVM run under, besides their allocations. */
@RestController('api/v1/drvms/:drvm', 'drvms')
export class DrvmContainersController {
  constructor(
    private readonly limits: DrvmLimits,
    private readonly keys: DrvmKeys,
  ) {}

  @Get('limits')
  @Endpoint({
    summary: "Show a DRVM's CPU weight, pinning and disk rate, and its load and throttled time on each node",
    response: DrvmLimitsView,
  })
  showLimits(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<DrvmLimitsView> {
    return this.limits.show(actor, reference);
  }

  @Patch('limits')
  @Endpoint({
    summary: "Change a DRVM's CPU weight, pinning or disk rate while it runs; supra-administrators only",
    description:
      'The limits apply on each of its nodes. An omitted field is unchanged; null restores the default.',
    response: DrvmLimitsView,
    idempotent: true,
  })
  changeLimits(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @ParsedBody(DrvmLimitsChange) change: DrvmLimitsChange,
    @IfMatch() generation: number | null,
  ): Promise<DrvmLimitsView> {
    return this.limits.change(actor, reference, change, generation);
  }

  @Post('rotate-keys')
  @Endpoint({
    summary:
      "Rotate a DRVM's certificate authority and container keys while it runs; supra-administrators only",
    description:
      'All its nodes must be reachable. An interrupted rotation is harmless, and the next one completes it.',
    response: RotatedKeys,
    problems: ['StateConflict', 'NodeUnreachable'],
    idempotent: true,
  })
  rotateKeys(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<RotatedKeys> {
    return this.keys.rotate(actor, reference);
  }
}
