import { Args, ID } from '@nestjs/graphql';

/** A required argument of type `ID`. */
export const IdArg = (name: string): ParameterDecorator => Args(name, { type: () => ID });
