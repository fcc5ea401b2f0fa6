import { SshKeyView, SshServerView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { SshEndpoint } from './ssh-endpoint.js';
import { NewSshKey, SshKeysService } from './ssh-keys.service.js';

const Key = objectType('SshKey', SshKeyView);
const Server = objectType('SshServer', SshServerView);
const OPTIONAL = { type: () => String, nullable: true };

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
  sshKeys(@Reader() actor: Actor, @Args('user', OPTIONAL) user?: string | null): Promise<SshKeyView[]> {
    return this.keys.list(actor, user ?? undefined);
  }

  @Mutation(() => Key)
  addSshKey(
    @Changer() actor: Actor,
    @Args('key') key: string,
    @Args('name', OPTIONAL) name?: string | null,
  ): Promise<SshKeyView> {
    return this.keys.add(actor, NewSshKey.parse({ key, name: name ?? undefined }));
  }

  @Mutation(() => ID, { description: 'Its connections end' })
  async removeSshKey(
    @Changer() actor: Actor,
    @Args('id', { type: () => ID }) id: string,
    @Args('user', OPTIONAL) user?: string | null,
  ): Promise<string> {
    await this.keys.remove(actor, id, user ?? undefined);
    return id;
  }
}
