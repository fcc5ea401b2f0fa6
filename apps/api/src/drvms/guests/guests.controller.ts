import { GuestAction, GuestRow, Page } from '@drvs/contracts';
import { Body, Controller, Get, HttpCode, Param, Post } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse } from '../../platform/openapi/endpoint.js';
import { GuestsService } from './guests.service.js';

const Control = z.object({ action: GuestAction });

@ApiTags('processes')
@Controller('api/v1/drvms/:drvm/guests')
export class GuestsController {
  constructor(private readonly guests: GuestsService) {}

  @Get()
  @Endpoint({
    summary: 'List the guests of a vm DRVM',
    response: pageResponse(GuestRow),
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  async list(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<Page<GuestRow>> {
    return { items: await this.guests.list(actor, drvm), nextCursor: null };
  }

  @Post(':guest/control')
  @HttpCode(200)
  @Endpoint({
    summary: 'Restart a guest, or reset it to its image',
    description: 'A reset deletes all its files and snapshots.',
    body: Control,
    response: GuestRow,
    problems: ['StateConflict', 'OperationUnderWay', 'ContainerUnreachable'],
  })
  control(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('guest') guest: string,
    @Body(new ZodPipe(Control)) { action }: z.infer<typeof Control>,
  ): Promise<GuestRow> {
    return this.guests.control(actor, drvm, guest, action);
  }
}
