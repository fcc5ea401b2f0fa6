import { Args, Mutation, Resolver } from '@nestjs/graphql';
import { Operation, operationObject } from '../../operations/operations.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { inputType } from '../../platform/graphql/derived-types.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { RefreshRequest, RefreshService } from './refresh.service.js';

const RefreshNodesInput = inputType('RefreshNodesInput', RefreshRequest);

@Resolver()
export class RefreshResolver {
  constructor(private readonly refreshes: RefreshService) {}

  @Mutation(() => Operation, {
    description: 'Updates the runc, CRIU and QEMU that nodes have fetched, and the default guest image',
  })
  async refreshNodes(
    @Changer() actor: Actor,
    @Args('input', { type: () => RefreshNodesInput }) input: object,
  ): Promise<Operation> {
    return operationObject(await this.refreshes.start(actor, RefreshRequest.parse(withoutNulls(input))));
  }
}
