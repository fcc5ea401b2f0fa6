import { DrvmLimitsView } from '@drvs/contracts';
import { Body, Controller, Get, HttpCode, Param, Patch, Post } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint } from '../../platform/openapi/endpoint.js';
import { DrvmKeys, RotatedKeys } from './drvm-keys.service.js';
import { DrvmLimits, DrvmLimitsChange } from './drvm-limits.service.js';

/** What the containers of a DRVM run under, besides their allocations. */
@ApiTags('drvms')
@Controller('api/v1/drvms/:drvm')
export class DrvmContainersController {
  constructor(
    private readonly limits: DrvmLimits,
    private readonly keys: DrvmKeys,
  ) {}

  @Get('limits')
  @Endpoint({
    summary: 'Its CPU weight, pinning and disk rate; its load on each node, and how long limits have held it',
    response: DrvmLimitsView,
  })
  showLimits(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<DrvmLimitsView> {
    return this.limits.show(actor, reference);
  }

  @Patch('limits')
  @Endpoint({
    summary: 'Change its CPU weight, pinning or disk rate, as it runs; supra-administrators only',
    description: 'They hold on each of its nodes. What is left out stays; null is the default.',
    body: DrvmLimitsChange,
    response: DrvmLimitsView,
    ifMatch: true,
    idempotent: true,
  })
  changeLimits(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @Body(new ZodPipe(DrvmLimitsChange)) change: DrvmLimitsChange,
    @IfMatch() generation: number | null,
  ): Promise<DrvmLimitsView> {
    return this.limits.change(actor, reference, change, generation);
  }

  @Post('rotate-keys')
  @HttpCode(200)
  @Endpoint({
    summary: 'Replace its authority and the keys of its containers, as it runs; supra-administrators only',
    description:
      'All its nodes must answer. A rotation that was cut short does no harm, and the next one finishes it.',
    response: RotatedKeys,
    problems: ['StateConflict', 'NodeUnreachable'],
    idempotent: true,
  })
  rotateKeys(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<RotatedKeys> {
    return this.keys.rotate(actor, reference);
  }
}
