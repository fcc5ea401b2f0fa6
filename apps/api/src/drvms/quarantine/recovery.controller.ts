import { RecoveryView } from '@drvs/contracts';
import { Get, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { Confirmation, RecoveryService } from './recovery.service.js';

@RestController('api/v1/recovery', 'recovery')
export class RecoveryController {
  constructor(private readonly recovery: RecoveryService) {}

  @Get()
  @Endpoint({ summary: 'Show what is on hold after a restore of the database', response: RecoveryView })
  show(@CurrentActor() actor: Actor): Promise<RecoveryView> {
    return this.recovery.show(actor);
  }

  @Post('confirm')
  @Endpoint({
    summary: 'Confirm a restored database, and return what was on hold',
    response: RecoveryView,
    idempotent: true,
  })
  confirm(
    @CurrentActor() actor: Actor,
    @ParsedBody(Confirmation) request: Confirmation,
  ): Promise<RecoveryView> {
    return this.recovery.confirm(actor, request);
  }
}
