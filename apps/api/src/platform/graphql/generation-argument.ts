import { Int } from '@nestjs/graphql';

export const generationArgument = {
  type: () => Int,
  nullable: true,
  description: 'The generation that you read; the change is rejected if it is stale',
};
