import { ConsoleRow, ConsoleTicket, OpenConsole } from '@drvs/contracts';
import { Delete, Get, Param, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody, ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { ON_FIRST_USE, THROUGH_CONTAINER } from '../../platform/openapi/problems.js';
import { ConsolesService } from './consoles.service.js';

const Console = z.coerce.number().int().min(1).max(999);
const Open = OpenConsole.omit({ user: true, avoid: true });
const ConsoleList = z.object({ items: z.array(ConsoleRow), nextCursor: z.null() });

@RestController('api/v1/drvms/:drvm/consoles', 'consoles')
export class ConsolesController {
  constructor(private readonly consoles: ConsolesService) {}

  @Get()
  @Endpoint({
    summary: 'List the open consoles of a DRVM',
    response: ConsoleList,
    problems: THROUGH_CONTAINER,
  })
  async list(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
  ): Promise<z.infer<typeof ConsoleList>> {
    return { items: await this.consoles.list(actor, drvm), nextCursor: null };
  }

  @Post()
  @Endpoint({
    summary: 'Open a console: a terminal that runs a shell or another program',
    description: 'It stays open when nobody is attached, until its program ends.',
    response: ConsoleRow,
    status: 201,
    problems: [
      ...ON_FIRST_USE,
      'InsufficientResources',
      'NotWebAssembly',
      'UnsupportedModule',
      'ProgramTooLarge',
    ],
    idempotent: true,
  })
  open(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(Open) request: z.infer<typeof Open>,
  ): Promise<ConsoleRow> {
    return this.consoles.open(actor, drvm, request);
  }

  @Post(':console/tickets')
  @Endpoint({
    summary: 'Create a ticket for attaching to a console',
    description:
      'Within 30 seconds, open the WebSocket `/api/v1/console?ticket=…` with the same credentials; a ticket ' +
      'works once. The first message is text: `{"offset": null, "rows": 24, "columns": 80}`; to resume, set ' +
      '`offset` to that of the last byte seen. After it, binary messages are keyboard input and `{"rows", ' +
      '"columns"}` resizes the terminal. The server sends output as binary messages; its text messages give ' +
      'the `{"offset"}` of the next byte and how the console `{"ended"}`.',
    response: ConsoleTicket,
    status: 201,
    problems: THROUGH_CONTAINER,
  })
  ticket(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('console', new ZodPipe(Console)) console: number,
  ): Promise<ConsoleTicket> {
    return this.consoles.ticket(actor, drvm, console);
  }

  @Delete(':console')
  @Endpoint({
    summary: 'Hang up a console; its programs get SIGHUP',
    status: 204,
    problems: THROUGH_CONTAINER,
  })
  close(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('console', new ZodPipe(Console)) console: number,
  ): Promise<void> {
    return this.consoles.close(actor, drvm, console);
  }
}
