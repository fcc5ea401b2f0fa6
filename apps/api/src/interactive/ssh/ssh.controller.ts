import { SshKeyView, SshServerView } from '@drvs/contracts';
import { Delete, Get, Param, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { SshEndpoint } from './ssh-endpoint.js';
import { NewSshKey, SshKeysService } from './ssh-keys.service.js';

const OwnerQuery = z.object({
  user: z.string().max(100).optional().describe("For administrators; by default the caller's own"),
});
type OwnerQuery = z.infer<typeof OwnerQuery>;

@RestController('api/v1/ssh', 'users')
export class SshController {
  constructor(
    private readonly keys: SshKeysService,
    private readonly server: SshEndpoint,
  ) {}

  @Get()
  @Endpoint({ summary: 'Show the port and the host key of the SSH server', response: SshServerView })
  show(): SshServerView {
    return this.server.describe();
  }

  @Get('keys')
  @Endpoint({ summary: 'List SSH keys', problems: ['NotFound'], response: listResponse(SshKeyView) })
  async list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(OwnerQuery) { user }: OwnerQuery,
  ): Promise<{ items: SshKeyView[] }> {
    return { items: await this.keys.list(actor, user) };
  }

  @Post('keys')
  @Endpoint({
    summary: "Add an SSH key to the caller's account",
    problems: ['StateConflict', 'AlreadyExists'],
    response: SshKeyView,
    status: 201,
    idempotent: true,
  })
  add(@CurrentActor() actor: Actor, @ParsedBody(NewSshKey) body: NewSshKey): Promise<SshKeyView> {
    return this.keys.add(actor, body);
  }

  @Delete('keys/:id')
  @Endpoint({ summary: 'Remove an SSH key, and end its connections', status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedQuery(OwnerQuery) { user }: OwnerQuery,
  ): Promise<void> {
    return this.keys.remove(actor, id, user);
  }
}
