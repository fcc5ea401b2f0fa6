import { Mutation, Resolver } from '@nestjs/graphql';
import { Operation } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg } from '../../platform/graphql/arguments.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { inputType } from '../../platform/graphql/derived-types.js';
import { RefreshRequest, RefreshService } from './refresh.service.js';

const RefreshNodesInput = inputType('RefreshNodesInput', RefreshRequest);

@Resolver()
export class RefreshResolver {
  constructor(private readonly refreshes: RefreshService) {}

  @Mutation(() => Operation, {
    description: 'Updates the runc, CRIU and QEMU that nodes have fetched, and the default guest image',
  })
  refreshNodes(
    @Changer() actor: Actor,
    @ParsedArg('input', RefreshNodesInput) input: RefreshRequest,
  ): Promise<Operation> {
    return this.refreshes.start(actor, input);
  }
}
