/** REST requests and responses, typed from the OpenAPI document, for clients with a transport of their own. */
import type { components } from './gen/openapi.js';
import type { AnswerOf, BodyOf, Method, Paths } from './paths.js';

/** A named schema of the OpenAPI document. */
export type Schema<Name extends keyof components['schemas']> = components['schemas'][Name];

/** The paths below /api/v1 that have this method, such as `/drvms/{drvm}`. */
export type Route<M extends Method> = {
  [Path in keyof Paths]: Paths[Path] extends Record<M, object>
    ? Path extends `/api/v1${infer Rest}`
      ? Rest
      : never
    : never;
}[keyof Paths];

type PathOf<R extends string> = `/api/v1${R}` & keyof Paths;
type ParametersOf<M extends Method, R extends string> = Paths[PathOf<R>][M] extends { parameters: infer P }
  ? P
  : never;

/** Null omits a parameter. Booleans are sent as text. */
type QueryInput<Query> = {
  [Name in keyof Query]: Query[Name] | null | ('true' extends Query[Name] ? boolean : never);
};

export type RouteBody<M extends Method, R extends Route<M>> = BodyOf<PathOf<R>, M>;
export type RouteQuery<M extends Method, R extends Route<M>> =
  ParametersOf<M, R> extends { query?: infer Query } ? QueryInput<NonNullable<Query>> : never;

/** The path parameters by name, with `query` and `body`. */
export type RouteRequest<M extends Method, R extends Route<M>> = (ParametersOf<M, R> extends {
  path: infer Parameters;
}
  ? Parameters
  : unknown) & { query?: RouteQuery<M, R> } & (Paths[PathOf<R>][M] extends {
    requestBody: { content: { 'application/json': infer Body } };
  }
    ? { body: Body }
    : { body?: RouteBody<M, R> });

/** The JSON body of a successful response; null for a route that has none. */
export type RouteResponse<M extends Method, R extends Route<M>> = [AnswerOf<PathOf<R>, M>] extends [never]
  ? null
  : AnswerOf<PathOf<R>, M>;

/** Replaces each `{name}` of a path with its URL-encoded value. */
export const fillPath = (path: string, parameters: object = {}): string =>
  path.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    encodeURIComponent(String((parameters as Record<string, unknown>)[name])),
  );
