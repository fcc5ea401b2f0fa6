import { ArgsType, Field, Float, ObjectType } from '@nestjs/graphql';

@ObjectType()
class UsageSums {
  @Field(() => Float) coreHours!: number;
  @Field(() => Float) memoryGiBHours!: number;
  @Field(() => Float) diskGiBHours!: number;
  @Field(() => Float) networkMbpsHours!: number;
  @Field(() => Float) usedCoreHours!: number;
  @Field(() => Float) usedMemoryGiBHours!: number;
  @Field(() => Float) readBytes!: number;
  @Field(() => Float) writtenBytes!: number;
  @Field(() => Float) ioOperations!: number;
  @Field(() => Float) receivedBytes!: number;
  @Field(() => Float) sentBytes!: number;
  @Field(() => Float, { nullable: true }) energyKWh!: number | null;
}

@ObjectType()
export class UsageItem extends UsageSums {
  @Field() tenant!: string;
  @Field(() => String, { nullable: true }) drvm!: string | null;
  @Field(() => String, { nullable: true }) day!: string | null;
}

@ObjectType({ description: 'What was held and what was used of it' })
export class Usage {
  @Field() from!: string;
  @Field() to!: string;
  @Field() by!: string;
  @Field(() => [UsageItem]) items!: UsageItem[];
  @Field(() => UsageSums) total!: UsageSums;
}

@ArgsType()
export class UsageArgs {
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => String, { nullable: true }) from?: string;
  @Field(() => String, { nullable: true }) to?: string;
  @Field(() => String, { nullable: true, description: 'tenant, drvm or day' }) by?: string;
}
