import { SessionView } from '@drvs/contracts';
import { Delete, Get, Param, Req } from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { SessionsService } from './sessions.service.js';

@RestController('api/v1/users/:user/sessions', 'users')
export class SessionsController {
  constructor(private readonly sessions: SessionsService) {}

  @Get()
  @Endpoint({ summary: "List a user's sessions, newest first", response: listResponse(SessionView) })
  async list(
    @CurrentActor() actor: Actor,
    @Param('user') user: string,
    @Req() { authenticated }: FastifyRequest,
  ): Promise<{ items: SessionView[] }> {
    return { items: await this.sessions.list(actor, user, authenticated?.sessionHash ?? null) };
  }

  @Delete()
  @Endpoint({
    summary: "End all of a user's sessions, except that of this request",
    response: z.object({ ended: z.int() }),
    idempotent: true,
  })
  async endOthers(
    @CurrentActor() actor: Actor,
    @Param('user') user: string,
    @Req() { authenticated }: FastifyRequest,
  ): Promise<{ ended: number }> {
    return { ended: await this.sessions.endOthers(actor, user, authenticated?.sessionHash ?? null) };
  }

  @Delete(':id')
  @Endpoint({ summary: 'End one session', status: 204, idempotent: true })
  end(@CurrentActor() actor: Actor, @Param('user') user: string, @Param('id') id: string): Promise<void> {
    return this.sessions.end(actor, user, id);
  }
}
