import type { Type } from '@nestjs/common';
import { Args, Int, type ReturnTypeFuncValue } from '@nestjs/graphql';
import type { z } from 'zod';
import { argumentsType, type Overrides } from './derived-types.js';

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
  Args(name, { type: () => input }, { transform: (value) => input.schema.parse(withoutNulls(value)) });

/** An input object that the resolver turns into REST's body. */
export const InputArg = (input: Type): ParameterDecorator => Args('input', { type: () => input });

/** As ParsedArg, with one argument for each field of the schema. */
export function ParsedArgs(schema: z.ZodObject, overrides: Overrides = {}): ParameterDecorator {
  const type = argumentsType(schema, overrides);
  const own = (all: object) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => name in schema.shape));
  return Args({ type: () => type }, { transform: (all) => schema.parse(withoutNulls(own(all))) });
}

/** GraphQL sends null for a field that REST leaves out, at any depth. */
export function withoutNulls(input: object): Record<string, unknown> {
  const fields = Object.entries(input).filter(([, field]) => field !== null && field !== undefined);
  return Object.fromEntries(fields.map(([name, field]) => [name, cleaned(field)]));
}

const cleaned = (value: unknown): unknown =>
  Array.isArray(value)
    ? value.map(cleaned)
    : typeof value === 'object' && value
      ? withoutNulls(value)
      : value;
