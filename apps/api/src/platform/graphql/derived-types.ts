/**
 * GraphQL types derived from zod schemas. Where GraphQL differs from REST, change the schema with zod's `omit` and
 * `extend`; the compiler then checks what resolvers return against the result.
 *
 * Enumerations become strings whose description lists the values. Strings named `id` or `…Id` become IDs.
 */
import { Amounts as AmountsView, ErrorTextsView, LocalizableView } from '@drvs/contracts';
import type { Type } from '@nestjs/common';
import { ArgsType, Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';
import { GraphQLScalarType } from 'graphql';
import { z } from 'zod';

type FieldName<T> = T extends readonly (infer Item)[]
  ? FieldName<Item>
  : T extends object
    ? { [Key in keyof T]-?: Key | FieldName<T[Key]> }[keyof T]
    : never;

/** By field name, at any depth: the scalar to use, or the name of a nested type (by default parent name + field name). */
export type Overrides<Name extends PropertyKey = string> = Partial<Record<Name, GraphQLScalarType | string>>;
type Derived<Schema, Value> = Type<Value> & { schema: Schema };

/** Types are remembered by the schema's definition, which `describe` keeps, so each schema is derived once. */
const OUTPUT = { decorator: ObjectType, known: new Map<unknown, Type>() };
const INPUT = { decorator: InputType, known: new Map<unknown, Type>() };
const ARGUMENTS = { decorator: () => ArgsType(), known: new Map<unknown, Type>() };
type Direction = typeof OUTPUT | typeof INPUT | typeof ARGUMENTS;

const LOCALIZABLE = new GraphQLScalarType({ name: 'Localizable', description: LocalizableView.description });

export function objectType<Schema extends z.ZodObject>(
  name: string,
  schema: Schema,
  overrides: Overrides<FieldName<z.output<Schema>>> = {},
): Derived<Schema, z.output<Schema>> {
  return Object.assign(derive(OUTPUT, name, schema, overrides as Overrides), { schema });
}

/** Declares the fields only. The resolver parses the value, which applies the defaults and limits. */
export function inputType<Schema extends z.ZodObject>(
  name: string,
  schema: Schema,
  overrides: Overrides<FieldName<z.input<Schema>>> = {},
): Derived<Schema, z.input<Schema>> {
  return Object.assign(derive(INPUT, name, schema, overrides as Overrides), { schema });
}

/** Declares one argument for each field. */
export const argumentsType = (schema: z.ZodObject, overrides: Overrides): Type =>
  derive(ARGUMENTS, 'Arguments', schema, overrides);

function derive(direction: Direction, name: string, schema: z.ZodObject, overrides: Overrides): Type {
  const known = direction.known.get(schema.def);
  if (known) return known;
  const derived = Object.defineProperty(class {}, 'name', { value: name });
  direction.known.set(schema.def, derived);
  for (const [field, declared] of Object.entries<z.ZodType>(schema.shape)) {
    const { value, isList, isNullable, hasDefault, description } = unwrap(declared);
    const override = overrides[field];
    let type: Type | GraphQLScalarType | undefined;
    if (value instanceof z.ZodObject) {
      const nested =
        typeof override === 'string' ? override : name + field.replace(/^./, (first) => first.toUpperCase());
      type = derive(direction, nested, value, overrides);
    } else {
      type = typeof override === 'object' ? override : scalarOf(field, value);
    }
    if (!type)
      throw new Error(
        `${name}.${field}: GraphQL has no type for a ${value.def.type}; omit or replace the field`,
      );
    const values = value instanceof z.ZodEnum ? `One of: ${value.options.join(', ')}` : undefined;
    Field(() => (isList ? [type] : type), {
      nullable: isNullable || (hasDefault && direction !== OUTPUT),
      description: [description, values].filter(Boolean).join('. ') || undefined,
    })(derived.prototype, field);
  }
  direction.decorator(name, { description: schema.description })(derived);
  return derived;
}

function unwrap(declared: z.ZodType) {
  const field = {
    value: declared,
    isList: false,
    isNullable: false,
    hasDefault: false,
    description: declared.description,
  };
  for (;;) {
    const { value } = field;
    if (value instanceof z.ZodOptional || value instanceof z.ZodNullable) field.isNullable = true;
    else if (value instanceof z.ZodDefault) field.hasDefault = true;
    else if (value instanceof z.ZodArray) field.isList = true;
    else return field;
    field.value = value.unwrap() as z.ZodType;
    field.description ??= field.value.description;
  }
}

function scalarOf(field: string, value: z.ZodType): Type | GraphQLScalarType | undefined {
  if (value.def === LocalizableView.def) return LOCALIZABLE;
  if (value instanceof z.ZodNumber) return value.isInt ? Int : Float;
  if (value instanceof z.ZodBoolean) return Boolean;
  if (value.def.type === 'string' || value instanceof z.ZodEnum) return /^id$|Id$/.test(field) ? ID : String;
  return undefined;
}

/** Replaces a field that holds a map or an arbitrary value; the resolver serializes it. */
export const jsonText = (what = 'The same value as in REST'): z.ZodString =>
  z.string().describe(`${what}, as JSON`);

export const INTEGER_AMOUNTS = { memoryMiB: Int, diskGiB: Int, networkMbps: Int };

// Derived here, before any type that contains them.
objectType('ErrorTexts', ErrorTextsView);
export const Amounts = objectType('Amounts', AmountsView, INTEGER_AMOUNTS);
export type Amounts = InstanceType<typeof Amounts>;
