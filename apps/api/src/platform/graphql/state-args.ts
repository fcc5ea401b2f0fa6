import { ArgsType, Field } from '@nestjs/graphql';
import { z } from 'zod';
import { ConnectionArgs } from './connections.js';

@ArgsType()
export class StateArgs extends ConnectionArgs {
  @Field(() => String, { nullable: true }) state?: string;
}

export const stateOf = <S extends string>(
  states: readonly [S, ...S[]],
  state: string | undefined,
): S | undefined => z.enum(states).optional().parse(state) as S | undefined;
