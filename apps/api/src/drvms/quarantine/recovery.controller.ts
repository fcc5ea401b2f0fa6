import { RecoveryView } from '@drvs/contracts';
import { Controller, Get, Post } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint } from '../../platform/openapi/endpoint.js';
import { RecoveryService } from './recovery.service.js';

@ApiTags('recovery')
@Controller('api/v1/recovery')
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
  confirm(@CurrentActor() actor: Actor): Promise<RecoveryView> {
    return this.recovery.confirm(actor);
  }
}
