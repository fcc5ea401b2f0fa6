import type { ContainerLoad, DrvmLimitsView } from '@drvs/contracts';
import {
  Args,
  Field,
  Float,
  ID,
  InputType,
  Int,
  Mutation,
  ObjectType,
  Query,
  Resolver,
} from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { generationArgument } from '../../platform/graphql/generation-argument.js';
import { DrvmKeys, type RotatedKeys } from './drvm-keys.service.js';
import { DrvmLimits, DrvmLimitsChange } from './drvm-limits.service.js';

@ObjectType({ description: 'Milliseconds for which each limit has throttled the container' })
class ThrottledTime {
  @Field(() => Float) cpu!: number;
  @Field(() => Float) disk!: number;
  @Field(() => Float) network!: number;
}

@ObjectType('ContainerLoad', { description: 'Decaying averages' })
class ContainerLoadObject implements ContainerLoad {
  @Field(() => Float) cpuMilli!: number;
  @Field(() => Float) diskKiBps!: number;
  @Field(() => Float) networkKiBps!: number;
  @Field(() => Float) ipcPerSecond!: number;
  @Field(() => Float) ipcLatencyUs!: number;
  @Field(() => ThrottledTime) limitedMs!: ThrottledTime;
}

@ObjectType()
class SliceLoad {
  @Field() node!: string;
  @Field(() => ContainerLoadObject, {
    nullable: true,
    description: 'Null when no container runs, or the node does not respond',
  })
  load!: ContainerLoadObject | null;
}

@ObjectType('DrvmLimits', { description: 'Null stands for the default' })
class DrvmLimitsObject implements DrvmLimitsView {
  @Field() drvm!: string;
  @Field(() => Int) generation!: number;
  @Field(() => Int, { nullable: true }) cpuWeight!: number | null;
  @Field(() => [Int], { nullable: true, description: 'The CPUs of the host that it is pinned to' }) cpus!:
    | number[]
    | null;
  @Field(() => Int, { nullable: true }) diskMiBps!: number | null;
  @Field(() => [SliceLoad]) slices!: SliceLoad[];
}

@InputType({ description: 'A field that is left out stays as it is; null restores the default' })
class DrvmLimitsInput implements DrvmLimitsChange {
  @Field(() => Int, { nullable: true }) cpuWeight?: number | null;
  @Field(() => [Int], { nullable: true, description: 'The CPUs of the host that it is pinned to' }) cpus?:
    | number[]
    | null;
  @Field(() => Int, { nullable: true }) diskMiBps?: number | null;
}

@ObjectType('RotatedKeys')
class RotatedKeysObject implements RotatedKeys {
  @Field() drvm!: string;
  @Field({ description: 'SHA-256 of the certificate of the new authority' }) fingerprint!: string;
}

@Resolver()
export class DrvmContainersResolver {
  constructor(
    private readonly limits: DrvmLimits,
    private readonly keys: DrvmKeys,
  ) {}

  @Query(() => DrvmLimitsObject, {
    description: 'The CPU weight, pinning and disk rate of a DRVM, and its load on each node',
  })
  drvmLimits(
    @Reader() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
  ): Promise<DrvmLimitsObject> {
    return this.limits.show(actor, drvm);
  }

  @Mutation(() => DrvmLimitsObject, { description: 'Supra-administrators only' })
  setDrvmLimits(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('limits') limits: DrvmLimitsInput,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<DrvmLimitsObject> {
    return this.limits.change(actor, drvm, DrvmLimitsChange.parse({ ...limits }), generation ?? null);
  }

  @Mutation(() => RotatedKeysObject, {
    description:
      'Replaces the authority of a running DRVM and the keys of its containers; supra-administrators only',
  })
  rotateDrvmKeys(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
  ): Promise<RotatedKeysObject> {
    return this.keys.rotate(actor, drvm);
  }
}
