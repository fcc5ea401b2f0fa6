import { DiagnosisView } from '@drvs/contracts';
import { Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { DiagnosisService } from './diagnosis.service.js';

@RestController('api/v1/diagnosis', 'nodes')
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
