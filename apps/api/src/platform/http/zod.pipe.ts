import 'reflect-metadata';
import { Body, type PipeTransform, Query } from '@nestjs/common';
import type { z } from 'zod';
import { fromZod } from './problem.filter.js';

/** Parses a body, a query or a parameter at the edge; what does not fit is InvalidInput, with every fault in it. */
export class ZodPipe<T extends z.ZodType> implements PipeTransform<unknown, z.infer<T>> {
  constructor(private readonly schema: T) {}

  transform(value: unknown): z.infer<T> {
    const parsed = this.schema.safeParse(value ?? {});
    if (parsed.success) return parsed.data;
    throw fromZod(parsed.error);
  }
}

/** A parameter that a schema parses. `Endpoint` finds the schema in the method's metadata, under the key `source`. */
const parsedFrom =
  <T extends z.ZodType>(source: (pipe: PipeTransform) => ParameterDecorator) =>
  (schema: T): ParameterDecorator =>
  (prototype, method, index) => {
    Reflect.defineMetadata(source, schema, prototype, method as string);
    source(new ZodPipe(schema))(prototype, method, index);
  };

export const ParsedBody = parsedFrom<z.ZodType>(Body);
export const ParsedQuery = parsedFrom<z.ZodObject>(Query);
