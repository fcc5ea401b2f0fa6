import { Field, Int, ObjectType } from '@nestjs/graphql';

@ObjectType({ description: 'A terminal in a DRVM, with what runs in it; it stays when nobody looks' })
export class Console {
  @Field(() => Int) console!: number;
  @Field(() => Int) pid!: number;
  @Field() command!: string;
  @Field(() => Int) rows!: number;
  @Field(() => Int) columns!: number;
  @Field(() => Int) viewers!: number;
  @Field() startedAt!: string;
}

@ObjectType({ description: 'Opens the WebSocket /api/v1/console?ticket=… once' })
export class ConsoleTicket {
  @Field() ticket!: string;
  @Field() expiresAt!: string;
}
