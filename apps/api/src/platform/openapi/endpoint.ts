import { type ErrorCode, OperationView, Problem } from '@drvs/contracts';
import 'reflect-metadata';
import { applyDecorators, Body, Controller, HttpCode, Query, UseInterceptors } from '@nestjs/common';
import {
  ApiBody,
  ApiExtension,
  ApiHeader,
  ApiOperation,
  ApiQuery,
  ApiResponse,
  ApiSecurity,
  ApiTags,
} from '@nestjs/swagger';
import { z } from 'zod';
import { IfMatch } from '../http/etag.js';
import { IdempotencyInterceptor, SubmissionInterceptor } from '../http/idempotency.interceptor.js';
import type { JsonSchema } from './examples.js';

export interface EndpointDescription {
  summary: string;
  description?: string;
  /** Only where the method parses the body itself, and its `ParsedBody` accepts more than this. */
  body?: z.ZodType;
  /** The body of a successful response. */
  response?: z.ZodType;
  status?: number;
  /** Other successes, for instance the plan of a dry run; null for one without a body. */
  otherResponses?: Record<number, z.ZodType | null>;
  /** A response that is not JSON, or besides JSON: its media type, and the schema of a line or event of it. */
  media?: { type: string; schema?: z.ZodType };
  /**
   * Error codes of its own, beside those that follow from what it takes (problems.ts). Tests refuse a response with a
   * code that is neither.
   */
  problems?: readonly ErrorCode[];
  isPublic?: boolean;
  /** A change that honours Idempotency-Key. `in-primary`: its handler passes the key on to the DRVM's primary. */
  idempotent?: boolean | 'in-primary';
}

/** Where the codes of `problems` wait in the decorators' metadata for the document to be put together. */
export const OWN_PROBLEMS = 'x-own-problems';

/** A schema as OpenAPI 3.1 writes it; made from the very schema that parses, so the two cannot drift apart. */
export function openApiSchema(schema: z.ZodType, io: 'input' | 'output' = 'input'): JsonSchema {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, {
    target: 'draft-2020-12',
    io,
    unrepresentable: 'any',
  });
  return rest as JsonSchema;
}

export const listResponse = (item: z.ZodType) => z.object({ items: z.array(item) });
export const pageResponse = (item: z.ZodType) =>
  listResponse(item).extend({ nextCursor: z.string().nullable() });

/** A controller whose routes begin with `path`, and are listed under `tag` in OpenAPI. */
export const RestController = (path: string, tag: string): ClassDecorator =>
  applyDecorators(Controller(path), ApiTags(tag));

const undescribed: (() => void)[] = [];

/** Sets the status of a controller's method, and registers it for `describeEndpoints`. */
export const Endpoint =
  (description: EndpointDescription): MethodDecorator =>
  (...method) => {
    plainParameterTypes(...method);
    HttpCode(description.status ?? 200)(...method);
    if (description.idempotent === 'in-primary') UseInterceptors(SubmissionInterceptor)(...method);
    else if (description.idempotent) UseInterceptors(IdempotencyInterceptor)(...method);
    undescribed.push(() => openApiDecorator(description)(...method));
  };

/** Adds the endpoints' OpenAPI metadata. Converting all their schemas is too slow to do at startup. */
export function describeEndpoints(): void {
  for (const describe of undescribed.splice(0)) describe();
}

function openApiDecorator(description: EndpointDescription): MethodDecorator {
  const {
    summary,
    response,
    status = 200,
    otherResponses = {},
    media,
    problems = [],
    isPublic,
    idempotent,
  } = description;
  const decorators: MethodDecorator[] = [
    inputsOf(description),
    ApiOperation({ summary, description: description.description }),
    ApiExtension(OWN_PROBLEMS, problems),
    ApiResponse({ status, description: 'Success', ...contentOf(response, media) }),
    ApiResponse({
      status: 'default',
      description: 'An error, with its stable code',
      content: { 'application/problem+json': { schema: written(openApiSchema(Problem, 'output')) } },
    }),
  ];
  for (const [code, schema] of Object.entries(otherResponses)) {
    decorators.push(
      ApiResponse({ status: Number(code), description: 'Success', ...contentOf(schema ?? undefined) }),
    );
  }
  if (!isPublic) decorators.push(ApiSecurity('token'), ApiSecurity('session'));
  // What is accepted and goes on in the background.
  if (status === 202) {
    decorators.push(
      ApiHeader({
        name: 'Operation-Deadline',
        required: false,
        description: 'Seconds within which the operation must end; otherwise it is rolled back',
      }),
    );
  }
  if (idempotent) {
    decorators.push(
      ApiHeader({
        name: 'Idempotency-Key',
        required: false,
        description: 'A request that repeats a key gets the first response, and the change is not repeated',
      }),
    );
  }
  return applyDecorators(...decorators);
}

const IF_MATCH_HEADER = ApiHeader({
  name: 'If-Match',
  required: false,
  description: 'ETag that you read; 412 if stale',
});

/** Describes the body, the query and If-Match from the method's parameters. */
const inputsOf =
  (description: EndpointDescription): MethodDecorator =>
  (prototype, method, descriptor) => {
    const body: z.ZodType | undefined = description.body ?? Reflect.getMetadata(Body, prototype, method);
    const query: z.ZodObject | undefined = Reflect.getMetadata(Query, prototype, method);
    if (body) {
      // A body that is left out is read as {} (ZodPipe).
      const required = !z.safeParse(body, {}).success;
      ApiBody({ required, schema: written(openApiSchema(body)) })(prototype, method, descriptor);
    }
    for (const [name, schema] of Object.entries<z.ZodType>(query?.shape ?? {})) {
      const required = !z.safeParse(schema, undefined).success;
      ApiQuery({ name, required, schema: written(openApiSchema(schema)) })(prototype, method, descriptor);
    }
    if (Reflect.hasMetadata(IfMatch, prototype, method)) IF_MATCH_HEADER(prototype, method, descriptor);
  };

/** Nest's types know OpenAPI 3.0 only. */
const written = (schema: JsonSchema): Record<string, unknown> => schema as Record<string, unknown>;

function contentOf(
  response: z.ZodType | undefined,
  media?: EndpointDescription['media'],
): { content?: Record<string, { schema: Record<string, unknown> }> } {
  const content: Record<string, { schema: Record<string, unknown> }> = {};
  if (response) content['application/json'] = { schema: written(openApiSchema(response, 'output')) };
  if (media) {
    const schema: JsonSchema = media.schema ? openApiSchema(media.schema, 'output') : { type: 'string' };
    content[media.type] = { schema: written(schema) };
  }
  return Object.keys(content).length === 0 ? {} : { content };
}

/**
 * A schema and the type made of it share one name, and so the compiler's metadata names the schema where a class is
 * searched. The schemas are described above; here they are plain objects.
 */
const plainParameterTypes: MethodDecorator = (prototype, method) => {
  const types = (Reflect.getMetadata('design:paramtypes', prototype, method) ?? []) as unknown[];
  const plain = types.map((type) => (typeof type === 'function' ? type : Object));
  Reflect.defineMetadata('design:paramtypes', plain, prototype, method);
};

/** Shared by the descriptions of routes that accept a request and return its operation. */
export const STARTS_OPERATION = { status: 202, response: OperationView, idempotent: true };
