import { Enrolment, EnrolmentAnswer, EnrolmentQuery, EnrolmentStatus } from '@drvs/contracts';
import { Body, Controller, HttpCode, Post } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import { z } from 'zod';
import { Public } from '../../platform/access/public.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint } from '../../platform/openapi/endpoint.js';
import { EnrolmentService } from './enrolment.service.js';

@ApiTags('agents')
@Controller('agent/v1/enrol')
export class EnrolmentController {
  constructor(private readonly enrolment: EnrolmentService) {}

  @Public()
  @Post()
  @HttpCode(201)
  @Endpoint({
    summary: 'Join the cluster with a one-time token; returns the credential for the agent channel',
    body: Enrolment,
    response: EnrolmentAnswer,
    status: 201,
    problems: ['NotAuthenticated', 'NotAllowed', 'AlreadyExists', 'StateConflict'],
    isPublic: true,
  })
  enrol(@Body(new ZodPipe(Enrolment)) enrolment: z.infer<typeof Enrolment>): Promise<EnrolmentAnswer> {
    return this.enrolment.enrol(enrolment);
  }

  @Public()
  @Post('status')
  @HttpCode(200)
  @Endpoint({
    summary: "Whether a credential is a node's, and when its agent was last heard",
    body: EnrolmentQuery,
    response: EnrolmentStatus,
    isPublic: true,
  })
  status(@Body(new ZodPipe(EnrolmentQuery)) query: z.infer<typeof EnrolmentQuery>): Promise<EnrolmentStatus> {
    return this.enrolment.status(query);
  }
}
