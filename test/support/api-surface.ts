/** A sample request for every route of the OpenAPI document and every root field of the GraphQL schema. */
import { readFileSync } from 'node:fs';
import {
  buildSchema,
  type GraphQLField,
  type GraphQLInputType,
  type GraphQLOutputType,
  getNamedType,
  getNullableType,
  isInputObjectType,
  isListType,
  isNonNullType,
  isObjectType,
} from 'graphql';

const read = (name: string): string =>
  readFileSync(new URL(`../../apps/api/${name}`, import.meta.url), 'utf8');

/** Values of parameters, arguments and fields, by name. */
export type Samples = Readonly<Record<string, unknown>>;

export interface Outcome {
  /** The error's code; null for a success, `NotFound` also for GraphQL's null. */
  code: string | null;
  text: string;
}

export interface Call {
  /** `drvms.stop` for REST, `stopDrvm` for GraphQL. */
  name: string;
  isRead: boolean;
  /** Its path parameters, or its arguments; those that it can do without are in `optional`. */
  required: string[];
  optional: string[];
  /** @param withOptional the optional parameters to send too */
  send(url: string, token: string, samples: Samples, withOptional?: readonly string[]): Promise<Outcome>;
}

interface Parameter {
  name: string;
  in: string;
  required?: boolean;
}
interface Route {
  operationId: string;
  parameters?: Parameter[];
  requestBody?: { content: Record<string, { example?: object }> };
}

/** @param bodies by operation, where the document's example will not do */
export function restCalls(bodies: Readonly<Record<string, object | Uint8Array>> = {}): Call[] {
  const { paths } = JSON.parse(read('openapi.json')) as { paths: Record<string, Record<string, Route>> };
  return Object.entries(paths).flatMap(([template, methods]) =>
    Object.entries(methods).map(([method, { operationId, parameters = [], requestBody }]): Call => {
      const inQuery = parameters.filter((parameter) => parameter.in === 'query');
      const body = bodies[operationId] ?? requestBody?.content['application/json']?.example;
      return {
        name: operationId,
        isRead: method === 'get',
        required: parameters.filter(({ required }) => required).map(({ name }) => name),
        optional: inQuery.filter(({ required }) => !required).map(({ name }) => name),
        async send(url, token, samples, withOptional = []) {
          const value = (name: string) => encodeURIComponent(String(samples[name] ?? 'sample'));
          const path = template.replace(/\{(\w+)\}/g, (_, name) => value(name));
          const sent = inQuery.filter(({ name, required }) => required || withOptional.includes(name));
          const isBinary = body instanceof Uint8Array;
          const response = await fetch(
            `${url}${path}?${sent.map(({ name }) => `${name}=${value(name)}`).join('&')}`,
            {
              method: method.toUpperCase(),
              redirect: 'manual',
              headers: {
                authorization: `Bearer ${token}`,
                ...(body && { 'content-type': isBinary ? 'application/octet-stream' : 'application/json' }),
              },
              body: isBinary ? body : body && JSON.stringify(body),
            },
          );
          const text = await response.text();
          return { code: response.status < 400 ? null : JSON.parse(text).code, text };
        },
      };
    }),
  );
}

const schema = buildSchema(read('schema.graphql'));
type Field = GraphQLField<unknown, unknown>;

const isRequired = (each: { type: GraphQLInputType; defaultValue?: unknown }): boolean =>
  isNonNullType(each.type) && each.defaultValue === undefined;

function sampleOf(name: string, declared: GraphQLInputType, samples: Samples): unknown {
  const type = getNullableType(declared);
  if (samples[type.toString()] !== undefined) return samples[type.toString()];
  if (isListType(type)) return [sampleOf(name, type.ofType, samples)];
  if (!isInputObjectType(type))
    return samples[name] ?? { Int: 1, Float: 1, Boolean: false }[type.name] ?? 'sample';
  const fields = Object.values(type.getFields()).filter(isRequired);
  return Object.fromEntries(fields.map((field) => [field.name, sampleOf(field.name, field.type, samples)]));
}

/** Every field down to `depth`. Edges repeat the nodes, and `processes` has a permission of its own. */
function selectionOf(declared: GraphQLOutputType, depth: number): string {
  const type = getNamedType(declared);
  if (!isObjectType(type)) return '';
  const fields = Object.values(type.getFields()).filter(
    ({ name, type: inner, args }) =>
      !args.some(isRequired) &&
      name !== 'edges' &&
      !(type.name === 'Drvm' && name === 'processes') &&
      (depth > 0 || !isObjectType(getNamedType(inner))),
  );
  return `{ __typename ${fields.map((field) => field.name + selectionOf(field.type, depth - 1)).join(' ')} }`;
}

type Kind = 'query' | 'mutation' | 'subscription';

export function documentOf(kind: Kind, field: Field, samples: Samples, withOptional: readonly string[] = []) {
  const args = field.args.filter((arg) => isRequired(arg) || withOptional.includes(arg.name));
  const list = (items: string[]) => (items.length === 0 ? '' : `(${items.join(', ')})`);
  const declared = list(args.map(({ name, type }) => `$${name}: ${type}`));
  const passed = list(args.map(({ name }) => `${name}: $${name}`));
  return {
    query: `${kind} ${declared} { result: ${field.name}${passed} ${selectionOf(field.type, 2)} }`,
    variables: Object.fromEntries(args.map(({ name, type }) => [name, sampleOf(name, type, samples)])),
  };
}

export const subscriptionFields = (): Field[] => Object.values(schema.getSubscriptionType()!.getFields());

export function graphqlCalls(): Call[] {
  const roots = [
    ['query', schema.getQueryType()!] as const,
    ['mutation', schema.getMutationType()!] as const,
  ];
  return roots.flatMap(([kind, root]) =>
    Object.values(root.getFields()).map(
      (field): Call => ({
        name: field.name,
        isRead: kind === 'query',
        required: field.args.filter(isRequired).map(({ name }) => name),
        optional: field.args.filter((arg) => !isRequired(arg)).map(({ name }) => name),
        async send(url, token, samples, withOptional) {
          const response = await fetch(`${url}/graphql`, {
            method: 'POST',
            headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
            body: JSON.stringify(documentOf(kind, field, samples, withOptional)),
          });
          const text = await response.text();
          const { data, errors } = JSON.parse(text);
          return { code: errors?.[0].extensions.code ?? (data.result === null ? 'NotFound' : null), text };
        },
      }),
    ),
  );
}
