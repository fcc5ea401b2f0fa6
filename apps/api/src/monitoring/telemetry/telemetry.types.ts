import { ArgsType, Field, Float, Int, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class TelemetryPoint {
  @Field() at!: string;
  @Field(() => Float) mean!: number;
  @Field(() => Float) max!: number;
}

@ObjectType()
export class TelemetrySeries {
  @Field() node!: string;
  @Field(() => String, { nullable: true }) drvm!: string | null;
  @Field() metric!: string;
  @Field(() => [TelemetryPoint]) points!: TelemetryPoint[];
}

@ObjectType()
export class TelemetryHistory {
  @Field() from!: string;
  @Field() to!: string;
  @Field(() => Float) stepSeconds!: number;
  @Field(() => Float) resolutionSeconds!: number;
  @Field(() => [TelemetrySeries]) series!: TelemetrySeries[];
}

@ArgsType()
export class TelemetryArgs {
  @Field(() => String, { nullable: true }) node?: string;
  @Field(() => String, { nullable: true }) drvm?: string;
  @Field(() => String, { nullable: true, description: 'One, or several with commas between them' })
  metric?: string;
  @Field(() => String, { nullable: true }) from?: string;
  @Field(() => String, { nullable: true }) to?: string;
  @Field(() => Int, { nullable: true, description: 'Seconds' }) step?: number;
}
