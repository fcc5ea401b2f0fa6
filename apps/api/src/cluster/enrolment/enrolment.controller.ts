import { Enrolment, EnrolmentAnswer, EnrolmentQuery, EnrolmentStatus } from '@drvs/contracts';
import { Post } from '@nestjs/common';
import { z } from 'zod';
import { Public } from '../../platform/access/public.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { EnrolmentService } from './enrolment.service.js';

@RestController('agent/v1/enrol', 'agents')
export class EnrolmentController {
  constructor(private readonly enrolment: EnrolmentService) {}

  @Public()
  @Post()
  @Endpoint({
    summary: 'Join the cluster with a one-time token; returns the credential for the agent channel',
    response: EnrolmentAnswer,
    status: 201,
    problems: ['NotAuthenticated', 'NotAllowed', 'AlreadyExists', 'StateConflict'],
    isPublic: true,
  })
  enrol(@ParsedBody(Enrolment) enrolment: z.infer<typeof Enrolment>): Promise<EnrolmentAnswer> {
    return this.enrolment.enrol(enrolment);
  }

  @Public()
  @Post('status')
  @Endpoint({
    summary: "Whether a credential is a node's, and when its agent was last heard",
    response: EnrolmentStatus,
    isPublic: true,
  })
  status(@ParsedBody(EnrolmentQuery) query: z.infer<typeof EnrolmentQuery>): Promise<EnrolmentStatus> {
    return this.enrolment.status(query);
  }
}
