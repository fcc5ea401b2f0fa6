import type { Type } from '@nestjs/common';
import { Args, Int, type ReturnTypeFuncValue } from '@nestjs/graphql';
import type { z } from 'zod';

export const IntArg = (name: string, description?: string): ParameterDecorator =>
  Args(name, { type: () => Int, description });

/** An argument that may be left out. A null counts as left out. */
export const OptionalArg = (
  name: string,
  type: ReturnTypeFuncValue,
  description?: string,
): ParameterDecorator =>
  Args(name, { type: () => type, nullable: true, description }, { transform: (value) => value ?? undefined });

/** The counterpart of If-Match: null if the caller sent no generation. */
export const GenerationArg = (): ParameterDecorator =>
  Args(
    'generation',
    {
      type: () => Int,
      nullable: true,
      description: 'The generation that you read; the change is rejected if it is stale',
    },
    { transform: (value) => value ?? null },
  );

/** The counterpart of ParsedBody: an input object, parsed by the schema from which its type is derived. */
export const ParsedArg = (name: string, input: Type & { schema: z.ZodType }): ParameterDecorator =>
  Args(name, { type: () => input }, { transform: (value) => input.schema.parse(withoutNullFields(value)) });

/** GraphQL sends null for a field that REST leaves out, at any depth. */
export function withoutNullFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNullFields);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== null && field !== undefined);
  return Object.fromEntries(fields.map(([name, field]) => [name, withoutNullFields(field)]));
}
