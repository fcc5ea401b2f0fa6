import { Int } from '@nestjs/graphql';

export const generationArgument = {
  type: () => Int,
  nullable: true,
  description: 'That was read; refused when it is another',
};
