import { SshKeyView, SshServerView } from '@drvs/contracts';
import { ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { SshEndpoint } from './ssh-endpoint.js';
import { NewSshKey, SshKeysService } from './ssh-keys.service.js';

const Key = objectType('SshKey', SshKeyView);
const Server = objectType('SshServer', SshServerView);

@Resolver()
export class SshResolver {
  constructor(
    private readonly keys: SshKeysService,
    private readonly server: SshEndpoint,
  ) {}

  @Query(() => Server)
  sshServer(@Reader() _actor: Actor): SshServerView {
    return this.server.describe();
  }

  @Query(() => [Key], { description: "By default the caller's own" })
  sshKeys(@Reader() actor: Actor, @OptionalArg('user', String) user?: string): Promise<SshKeyView[]> {
    return this.keys.list(actor, user);
  }

  @Mutation(() => Key)
  addSshKey(
    @Changer() actor: Actor,
    @ParsedArgs(NewSshKey) key: z.infer<typeof NewSshKey>,
  ): Promise<SshKeyView> {
    return this.keys.add(actor, key);
  }

  @Mutation(() => ID, { description: 'Its connections end' })
  async removeSshKey(
    @Changer() actor: Actor,
    @IdArg('id') id: string,
    @OptionalArg('user', String) user?: string,
  ): Promise<string> {
    await this.keys.remove(actor, id, user);
    return id;
  }
}
