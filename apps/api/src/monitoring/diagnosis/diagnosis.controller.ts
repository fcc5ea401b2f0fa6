import { DiagnosisView } from '@drvs/contracts';
import { Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { DiagnosisRequest, DiagnosisService } from './diagnosis.service.js';

@RestController('api/v1/diagnosis', 'nodes')
export class DiagnosisController {
  constructor(private readonly diagnosis: DiagnosisService) {}

  @Post()
  @Endpoint({
    summary: 'Check the set-up of the nodes and the control plane; nothing is changed',
    response: DiagnosisView,
    problems: ['NotFound', 'QuotaExceeded', 'InsufficientResources'],
  })
  diagnose(
    @CurrentActor() actor: Actor,
    @ParsedBody(DiagnosisRequest) request: DiagnosisRequest,
  ): Promise<DiagnosisView> {
    return this.diagnosis.diagnose(actor, request);
  }
}
