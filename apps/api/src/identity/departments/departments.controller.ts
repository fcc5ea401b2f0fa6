import { DepartmentView } from '@drvs/contracts';
import { Get, Post, Put, Req } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { LinkToken } from '../links/links.service.js';
import { DepartmentChoice, DepartmentsService } from './departments.service.js';

@RestController('api/v1/auth/departments', 'auth')
export class DepartmentsController {
  constructor(private readonly departments: DepartmentsService) {}

  @Get()
  @Endpoint({
    summary: 'List the departments between which the session can switch',
    response: listResponse(DepartmentView),
  })
  async list(@Req() { authenticated }: FastifyRequest): Promise<{ items: DepartmentView[] }> {
    return { items: await this.departments.list(authenticated!) };
  }

  @Post()
  @Endpoint({
    summary: "Accept another department's invitation with this account",
    problems: ['StateConflict', 'LinkNotValid', 'AccountInactive'],
    response: DepartmentView,
  })
  join(
    @Req() { authenticated }: FastifyRequest,
    @ParsedBody(LinkToken) { token }: z.infer<typeof LinkToken>,
  ): Promise<DepartmentView> {
    return this.departments.join(authenticated!, token);
  }

  @Put('current')
  @Endpoint({
    summary: 'Switch the session to another of its departments',
    problems: ['StateConflict', 'NotFound'],
    response: DepartmentView,
  })
  switch(
    @Req() { authenticated }: FastifyRequest,
    @ParsedBody(DepartmentChoice) { user }: z.infer<typeof DepartmentChoice>,
  ): Promise<DepartmentView> {
    return this.departments.switch(authenticated!, user);
  }
}
