/**
 * Makes of what Nest gathers from the decorators the document that is published: named components instead of
 * repetitions, every error that a route can return by its status, headers, and an example of every body.
 */
import { ERROR_CODES, type ErrorCode, type Problem } from '@drvs/contracts';
import type { OpenAPIObject } from '@nestjs/swagger';
import { OWN_PROBLEMS } from './endpoint.js';
import { exampleOf, type JsonSchema, typesOf } from './examples.js';
import { problemCodesOf } from './problems.js';

export interface MediaType {
  schema: JsonSchema;
  example?: unknown;
  examples?: Record<string, unknown>;
}

export interface Response {
  description: string;
  headers?: Record<string, { description: string; schema: JsonSchema }>;
  content?: Record<string, MediaType>;
  $ref?: string;
}

export interface Parameter {
  name: string;
  in: 'path' | 'query' | 'header' | 'cookie';
  required?: boolean;
  description?: string;
  schema: JsonSchema;
}

export interface RouteOperation {
  operationId: string;
  summary: string;
  description?: string;
  tags?: string[];
  parameters?: Parameter[];
  requestBody?: { required?: boolean; content: Record<string, MediaType> };
  responses: Record<string, Response>;
  security?: Record<string, string[]>[];
  'x-problem-codes'?: string[];
}

/** The published document. */
export interface ApiDocument {
  openapi: string;
  info: { title: string; version: string; description?: string };
  servers: { url: string }[];
  /** Empty: a route is public unless it names its own. */
  security: [];
  tags?: { name: string; description?: string }[];
  paths: Record<string, Record<string, RouteOperation>>;
  components: {
    schemas: Record<string, JsonSchema>;
    responses: Record<string, Response>;
    examples: Record<string, { summary: string; value: Problem }>;
    securitySchemes: Record<string, unknown>;
  };
}

const TAGS: Readonly<Record<string, string>> = {
  auth: 'Signing in and out',
  nodes: 'The machines of the cluster and what they offer',
  tenants: 'Tenants (departments) and their quotas',
  users: 'Users and their roles',
  groups: 'Groups of people within a tenant',
  courses: 'The people of a roster, with a private DRVM for each person or team',
  lti: 'Courses that open from Moodle or Canvas by LTI 1.3',
  'self-service': "A person's own DRVMs, and personal quotas",
  tokens: 'API tokens',
  drvms: 'Virtual machines over one or more nodes',
  processes: 'Programs that run in a DRVM',
  files: 'The files of a DRVM',
  allocations: 'What each DRVM holds on each node',
  plans: 'Plans that move slices and processes, and planner settings',
  backups: 'Backups and snapshots',
  'quota-requests': 'Requests for larger quotas, and the decisions on them',
  power: 'Powering nodes on and off',
  energy: 'Energy use and savings',
  quarantine: 'Copies of DRVMs that the database cannot account for',
  recovery: 'The hold on leases, deletions and retention after a restore of the database',
  failures: 'Node failure detection and recovery',
  operations: 'Long-running operations',
  events: 'The event log',
  audit: 'The audit log',
  agents: 'Enrolment of nodes',
  alerts: 'Alerts and alert rules',
  description: 'The API itself',
  devices: 'Devices, sites and racks',
  loans: 'CPU that idle DRVMs lend to others',
  schedules: 'Scheduled plans',
  settings: 'Cluster settings',
  telemetry: 'Telemetry history',
  templates: 'Templates for DRVMs',
  usage: 'Usage accounting by tenant, DRVM, person, course and project',
  environments: 'Software from conda-forge that linux DRVMs share',
  webhooks: 'Events sent to other systems',
};
const PATH_PARAMETERS: Readonly<Record<string, { description: string; example: string | number }>> = {
  drvm: { description: 'Id, name, or tenant~name', example: 'aula' },
  group: { description: 'Id, name, or tenant~name', example: 'lab-a' },
  course: { description: 'Id, name, or tenant~name', example: 'redes' },
  environment: { description: 'Id, name, or tenant~name', example: 'statistics' },
  assignment: { description: 'The name or id of an assignment', example: 'tp1' },
  application: {
    description: 'jupyterlab, vscode, rstudio, desktop, an application of the site, or a port',
    example: 'jupyterlab',
  },
  handOut: { description: 'The id of a hand-out', example: '019b5a1e-7c2d-7e41-9a3b-5d6f8c0e2a47' },
  grantee: { description: "A user's name, or group:NAME", example: 'ana' },
  node: { description: 'Name or id', example: 'node1' },
  tenant: { description: 'Name or id', example: 'fisica' },
  user: { description: 'Name or id', example: 'ana' },
  job: { description: 'The id of a job or an array, or of its elements: 12, 12_3, 12_[4-9]', example: '12' },
  project: { description: 'The name of a project', example: 'optics' },
  platform: { description: 'The name of a Moodle or Canvas site', example: 'moodle' },
  guest: { description: 'The name of a guest', example: 'guest1' },
  run: { description: 'The number of the run within the DRVM', example: 3 },
  pid: { description: 'The process id within the DRVM', example: 12 },
};
const PROBLEM = '#/components/schemas/Problem';
const CODES = Object.keys(ERROR_CODES) as ErrorCode[];

/** @param names by the text of a schema, the component that it is (see namedSchemas) */
export function wholeDocument(gathered: OpenAPIObject, names: ReadonlyMap<string, string>): ApiDocument {
  const { openapi, info, components } = gathered;
  const schemas = new Map<string, JsonSchema>();
  const paths: ApiDocument['paths'] = {};
  for (const path of Object.keys(gathered.paths).sort()) {
    const methods: Record<string, RouteOperation> = {};
    for (const [method, operation] of Object.entries(gathered.paths[path] ?? {})) {
      methods[method] = route(operation as RouteOperation & Record<string, unknown>, names, schemas);
    }
    paths[path] = methods;
  }
  const tags = new Set(
    Object.values(paths).flatMap((each) => Object.values(each).flatMap(({ tags: own = [] }) => own)),
  );
  return {
    openapi,
    info: { title: info.title, version: info.version, description: info.description },
    servers: [{ url: '/' }],
    security: [],
    tags: [...tags].map((name) => ({ name, description: TAGS[name] })),
    paths,
    components: {
      schemas: Object.fromEntries([...schemas].sort(([a], [b]) => a.localeCompare(b))),
      responses: Object.fromEntries(CODES.map((code) => [code, problemResponse([code])])),
      examples: problemExamples(),
      securitySchemes: components?.securitySchemes ?? {},
    },
  };
}

function route(
  { [OWN_PROBLEMS]: own, ...operation }: RouteOperation & Record<string, unknown>,
  names: ReadonlyMap<string, string>,
  schemas: Map<string, JsonSchema>,
): RouteOperation {
  const parameters = (operation.parameters ?? []).map(parameter);
  const refer = (schema: JsonSchema): JsonSchema => named(schema, names, schemas);
  const content = (given: Record<string, MediaType>, io: 'input' | 'output'): Record<string, MediaType> =>
    Object.fromEntries(
      Object.entries(given).map(([type, { schema }]) => {
        const whole = tidy(schema, io);
        const isJson = type.endsWith('json');
        return [type, { schema: refer(whole), ...(isJson ? { example: exampleOf(whole) } : {}) }];
      }),
    );
  const responses: Record<string, Response> = {};
  for (const [status, { description, content: given }] of Object.entries(operation.responses)) {
    if (status === 'default') continue;
    const response = given ? content(given, 'output') : undefined;
    const headers = headersOf(status, response, schemas);
    responses[status] = {
      description,
      ...(Object.keys(headers).length > 0 ? { headers } : {}),
      ...(response ? { content: response } : {}),
    };
  }
  const body = operation.requestBody;
  const has = (place: Parameter['in'], name?: string): boolean =>
    parameters.some((each) => each.in === place && (name === undefined || each.name === name));
  const codes = problemCodesOf(
    {
      isPublic: (operation.security ?? []).length === 0,
      takesInput: has('path') || has('query') || body !== undefined,
      takesBody: body !== undefined,
      honoursIfMatch: has('header', 'If-Match'),
      honoursIdempotencyKey: has('header', 'Idempotency-Key'),
    },
    (own ?? []) as ErrorCode[],
  );
  return {
    operationId: operation.operationId,
    summary: operation.summary,
    ...(operation.description ? { description: operation.description } : {}),
    tags: operation.tags,
    ...(parameters.length > 0 ? { parameters } : {}),
    ...(body ? { requestBody: { required: body.required, content: content(body.content, 'input') } } : {}),
    responses: { ...responses, ...problemsByStatus(codes) },
    ...(operation.security ? { security: operation.security } : {}),
    'x-problem-codes': codes,
  };
}

function parameter({ name, in: place, required, description, schema }: Parameter): Parameter {
  const known = place === 'path' ? PATH_PARAMETERS[name] : undefined;
  const text = description ?? known?.description;
  return {
    name,
    in: place,
    required: required ?? false,
    ...(text ? { description: text } : {}),
    schema: { ...tidy(schema, 'input'), ...(known ? { example: known.example } : {}) },
  };
}

function headersOf(
  status: string,
  response: Record<string, MediaType> | undefined,
  schemas: ReadonlyMap<string, JsonSchema>,
): NonNullable<Response['headers']> {
  const schema = response?.['application/json']?.schema;
  const whole = schema?.$ref ? schemas.get(schema.$ref.split('/').at(-1) ?? '') : schema;
  const headers: NonNullable<Response['headers']> = {};
  if (whole?.properties?.generation) {
    headers.ETag = {
      description: 'Its generation, for If-Match',
      schema: { type: 'string', example: '"3"' },
    };
  }
  if (status === '202') {
    headers.Location = { description: 'The operation, if one was started', schema: { type: 'string' } };
  }
  return headers;
}

/** Without what says nothing: bounds of safe integers, patterns beside a format, unions with null as two schemas. */
export function tidy(schema: JsonSchema, io: 'input' | 'output'): JsonSchema {
  const mapped = mapSchema(schema, (each) => tidy(each, io));
  const { anyOf, ...rest } = mapped;
  if (rest.minimum === Number.MIN_SAFE_INTEGER) delete rest.minimum;
  if (rest.maximum === Number.MAX_SAFE_INTEGER) delete rest.maximum;
  // The format says it already, in one word instead of a line.
  if (rest.format === 'date-time') delete rest.pattern;
  // Fields may be added to responses; a client must tolerate them.
  if (io === 'output' && rest.additionalProperties === false) delete rest.additionalProperties;
  const [value, nothing] = anyOf ?? [];
  const isNullable = anyOf?.length === 2 && nothing?.type === 'null' && Object.keys(nothing).length === 1;
  if (isNullable && value && typesOf(value).length > 0 && !value.enum && value.const === undefined) {
    return { ...value, ...rest, type: [...typesOf(value), 'null'] };
  }
  return anyOf ? { ...rest, anyOf } : rest;
}

/** The same schema with each one directly inside it replaced. */
export function mapSchema(schema: JsonSchema, each: (schema: JsonSchema) => JsonSchema): JsonSchema {
  const mapped = { ...schema };
  if (schema.properties) {
    mapped.properties = Object.fromEntries(
      Object.entries(schema.properties).map(([name, property]) => [name, each(property)]),
    );
  }
  if (typeof schema.additionalProperties === 'object') {
    mapped.additionalProperties = each(schema.additionalProperties);
  }
  if (schema.items) mapped.items = each(schema.items);
  for (const key of ['anyOf', 'oneOf', 'allOf', 'prefixItems'] as const) {
    const list = schema[key];
    if (list) mapped[key] = list.map(each);
  }
  return mapped;
}

/** The schema with what has a name replaced by a reference; `schemas` gathers what is referred to. */
function named(
  schema: JsonSchema,
  names: ReadonlyMap<string, string>,
  schemas: Map<string, JsonSchema>,
): JsonSchema {
  const types = typesOf(schema);
  // An object that may be null is that object, or null.
  if (types.length === 2 && types.includes('null') && schema.properties) {
    const { description, ...rest } = schema;
    const object = named({ ...rest, type: 'object' }, names, schemas);
    if (object.$ref) return { ...(description ? { description } : {}), anyOf: [object, { type: 'null' }] };
  }
  const name = names.get(JSON.stringify(schema));
  if (name === undefined) return mapSchema(schema, (each) => named(each, names, schemas));
  if (!schemas.has(name)) {
    schemas.set(name, schema);
    schemas.set(
      name,
      mapSchema(schema, (each) => named(each, names, schemas)),
    );
  }
  return { $ref: `#/components/schemas/${name}` };
}

function problemsByStatus(codes: readonly ErrorCode[]): Record<string, Response> {
  const byStatus = Map.groupBy(codes, (code): number => ERROR_CODES[code].status);
  const responses: Record<string, Response> = {};
  for (const [status, own] of byStatus) {
    responses[status] =
      own.length === 1 ? ({ $ref: `#/components/responses/${own[0]}` } as Response) : problemResponse(own);
  }
  return responses;
}

function problemResponse(codes: readonly ErrorCode[]): Response {
  const examples = Object.fromEntries(codes.map((code) => [code, { $ref: `#/components/examples/${code}` }]));
  return {
    description: codes.map((code) => `${code}: ${ERROR_CODES[code].title}`).join('; '),
    content: { 'application/problem+json': { schema: { $ref: PROBLEM }, examples } },
  };
}

function problemExamples(): ApiDocument['components']['examples'] {
  return Object.fromEntries(
    CODES.map((code) => {
      const { status, title } = ERROR_CODES[code];
      const detail = 'What happened, with the values that prove it.';
      const value: Problem = {
        type: `urn:drvs:problem:${code}`,
        title,
        status,
        code,
        detail,
        hint: 'What to do about it.',
      };
      return [code, { summary: title, value }];
    }),
  );
}
