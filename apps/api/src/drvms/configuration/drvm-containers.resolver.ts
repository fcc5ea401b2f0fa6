import { DrvmLimitsView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { DrvmKeys, RotatedKeys } from './drvm-keys.service.js';
import { DrvmLimits, DrvmLimitsChange } from './drvm-limits.service.js';

const DrvmLimitsObject = objectType('DrvmLimits', DrvmLimitsView, {
  slices: 'SliceLoad',
  load: 'ContainerLoad',
  limitedMs: 'ThrottledTime',
});

const DrvmLimitsInput = inputType(
  'DrvmLimitsInput',
  DrvmLimitsChange.describe('An omitted field is unchanged; null restores the default'),
);
type DrvmLimitsInput = InstanceType<typeof DrvmLimitsInput>;

const RotatedKeysObject = objectType('RotatedKeys', RotatedKeys);

@Resolver()
export class DrvmContainersResolver {
  constructor(
    private readonly limits: DrvmLimits,
    private readonly keys: DrvmKeys,
  ) {}

  @Query(() => DrvmLimitsObject, {
    description: 'The CPU weight, pinning and disk rate of a DRVM, and its load on each node',
  })
  drvmLimits(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<DrvmLimitsView> {
    return this.limits.show(actor, drvm);
  }

  @Mutation(() => DrvmLimitsObject, { description: 'Supra-administrators only' })
  setDrvmLimits(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('limits', { type: () => DrvmLimitsInput }) limits: DrvmLimitsInput,
    @GenerationArg() generation: number | null,
  ): Promise<DrvmLimitsView> {
    return this.limits.change(actor, drvm, DrvmLimitsChange.parse({ ...limits }), generation);
  }

  @Mutation(() => RotatedKeysObject, {
    description:
      'Replaces the authority of a running DRVM and the keys of its containers; supra-administrators only',
  })
  rotateDrvmKeys(@Changer() actor: Actor, @IdArg('drvm') drvm: string): Promise<RotatedKeys> {
    return this.keys.rotate(actor, drvm);
  }
}
