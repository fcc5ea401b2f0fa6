import { DiagnosisView } from '@drvs/contracts';
import { Controller, Post } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint } from '../../platform/openapi/endpoint.js';
import { DiagnosisService } from './diagnosis.service.js';

@ApiTags('nodes')
@Controller('api/v1/diagnosis')
export class DiagnosisController {
  constructor(private readonly diagnosis: DiagnosisService) {}

  @Post()
  @Endpoint({
    summary: 'Check the set-up of the nodes and the control plane; nothing is changed',
    response: DiagnosisView,
  })
  diagnose(@CurrentActor() actor: Actor): Promise<DiagnosisView> {
    return this.diagnosis.diagnose(actor);
  }
}
