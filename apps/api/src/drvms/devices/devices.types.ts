import { Field, Float, ID, Int, ObjectType } from '@nestjs/graphql';

@ObjectType({ description: 'A device as a provider of one unit' })
export class ProvidedDevice {
  @Field(() => ID) id!: string;
  @Field() node!: string;
  @Field(() => ID) nodeId!: string;
  @Field() key!: string;
  @Field() type!: string;
  @Field() name!: string;
  @Field(() => String, { nullable: true }) path!: string | null;
  @Field(() => Float, { nullable: true }) sizeBytes!: number | null;
  @Field(() => [String]) traits!: string[];
  @Field(() => Int) total!: number;
  @Field(() => Int, { description: 'As many as total: out of service' }) reserved!: number;
  @Field() present!: boolean;
  @Field(() => String, { nullable: true }) drvm!: string | null;
  @Field(() => ID, { nullable: true }) drvmId!: string | null;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field(() => Int) generation!: number;
}

@ObjectType({ description: 'How far a disk of a DRVM has been copied onto another one' })
export class DeviceMove {
  @Field(() => ProvidedDevice, { description: 'The one that it goes to' }) device!: ProvidedDevice;
  @Field(() => Float) copiedBytes!: number;
  @Field(() => Float) sizeBytes!: number;
  @Field({ description: 'The DRVM uses the new one, and the old one is free; until then, ask again' })
  isDone!: boolean;
}
