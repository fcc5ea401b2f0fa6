import type { paths } from './gen/openapi.js';

/** The routes of REST, as `apps/api/openapi.json` describes them. */
export type Paths = paths;

export type Method = 'get' | 'post' | 'put' | 'patch' | 'delete';

/** The JSON body of the route's successful response. */
export type AnswerOf<Path extends keyof Paths, Of extends Method> = Paths[Path][Of] extends {
  responses: infer Responses;
}
  ? {
      [Status in keyof Responses & (200 | 201 | 202)]: Responses[Status] extends {
        content: { 'application/json': infer Json };
      }
        ? Json
        : never;
    }[keyof Responses & (200 | 201 | 202)]
  : never;

/** What a change takes. */
export type BodyOf<Path extends keyof Paths, Of extends Method> = Paths[Path][Of] extends {
  requestBody?: { content: { 'application/json': infer Body } };
}
  ? Body
  : never;

/** Routes that return pages: `{items, nextCursor}`. */
export type ListPath = {
  [Path in keyof Paths]: AnswerOf<Path, 'get'> extends { items: unknown[] } ? Path : never;
}[keyof Paths];

export type ItemOf<Path extends ListPath> =
  AnswerOf<Path, 'get'> extends { items: (infer Item)[] } ? Item : never;

export type QueryOf<Path extends keyof Paths> = Paths[Path]['get'] extends {
  parameters: { query?: infer Query };
}
  ? NonNullable<Query>
  : Record<string, never>;

export type PathParametersOf<Path extends keyof Paths> = Paths[Path]['get'] extends {
  parameters: { path: infer Parameters };
}
  ? Parameters
  : undefined;
