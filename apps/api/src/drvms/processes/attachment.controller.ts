import { InputStatus, MAX_INPUT_BYTES } from '@drvs/contracts';
import { Param, Post, Put, Req, Res } from '@nestjs/common';
import { ApiConsumes } from '@nestjs/swagger';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { binaryBody, OCTET_STREAM } from '../../platform/http/binary-body.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { ParsedBody, ParsedQuery, ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { THROUGH_CONTAINER } from '../../platform/openapi/problems.js';
import { AttachmentService } from './attachment.service.js';

const Pid = z.coerce.number().int().min(0);
const Acknowledgement = z.object({ offset: z.int().min(0), close: z.boolean().default(false) });
const InputQuery = z.object({ offset: z.coerce.number().int().min(0), end: z.stringbool().default(false) });

@RestController('api/v1/drvms/:drvm/processes', 'processes')
export class AttachmentController {
  constructor(private readonly attachments: AttachmentService) {}

  @Post(':pid/acknowledge')
  @Endpoint({
    summary: 'Acknowledge the output of an attached process',
    description: 'The process may write 2 MiB beyond `offset`. After `close`, its writes fail with EPIPE.',
    status: 204,
    problems: THROUGH_CONTAINER,
  })
  acknowledge(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('pid', new ZodPipe(Pid)) pid: number,
    @ParsedBody(Acknowledgement) body: z.infer<typeof Acknowledgement>,
  ): Promise<void> {
    return this.attachments.acknowledge(actor, drvm, { pid, ...body });
  }

  @Put(':pid/input')
  @ApiConsumes(OCTET_STREAM)
  @Endpoint({
    summary: 'Send standard input to an attached process',
    description:
      'The body is up to 256 KiB of input from `offset` on; `end` closes the input after it. Bytes sent twice are read once.',
    response: InputStatus,
    problems: [...THROUGH_CONTAINER, 'PayloadTooLarge'],
  })
  async input(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('pid', new ZodPipe(Pid)) pid: number,
    @ParsedQuery(InputQuery) query: z.infer<typeof InputQuery>,
    @Req() request: FastifyRequest,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<InputStatus> {
    const signal = hangUpSignal(reply);
    const body = await binaryBody(request, MAX_INPUT_BYTES);
    return this.attachments.input(actor, drvm, { pid, ...query }, body, signal);
  }
}
