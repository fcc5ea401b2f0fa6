import { DiagnosisView } from '@drvs/contracts';
import { Mutation, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { DiagnosisRequest, DiagnosisService } from './diagnosis.service.js';

const Diagnosis = objectType('Diagnosis', DiagnosisView, { findings: 'Finding' });

@Resolver()
export class DiagnosisResolver {
  constructor(private readonly service: DiagnosisService) {}

  @Mutation(() => Diagnosis, {
    description: 'Checks the set-up of the nodes and the control plane; nothing is changed',
  })
  diagnose(
    @Changer() actor: Actor,
    @ParsedArgs(DiagnosisRequest) request: z.infer<typeof DiagnosisRequest>,
  ): Promise<DiagnosisView> {
    return this.service.diagnose(actor, request);
  }
}
