import { DrvsError, ERROR_CODES } from '@drvs/contracts';
import { type ExecutionResult, GraphQLError } from 'graphql';
import { toPublicError } from '../http/problem.filter.js';

/** A document can be wrong in very many places; the first ones are enough. */
export const MAX_FAULTS = 10;

/**
 * Errors as GraphQL returns them: the message, and in `extensions` the same code, hint, field and texts as REST.
 */
export function formatErrors(
  { data, errors, extensions }: ExecutionResult,
  log: (message: string, cause: string) => void,
): { statusCode: number; response: ExecutionResult } {
  const formatted = (errors ?? []).flatMap(faultsIn).map((error) => formatOne(error, log));
  return {
    statusCode: 200,
    response: { data: data ?? null, errors: formatted, ...(extensions && { extensions }) },
  };
}

/** An error that ends a subscription, formatted like any other: the server itself would pass on its message alone. */
export function formatThrown(thrown: unknown, log: (message: string, cause: string) => void): GraphQLError {
  const originalError = thrown instanceof Error ? thrown : new Error(String(thrown));
  return formatOne(new GraphQLError(originalError.message, { originalError }), log);
}

/** Unwraps the validation errors of a document that the server does not execute. */
function faultsIn(error: GraphQLError): GraphQLError[] {
  const { errors } = (error.originalError ?? {}) as { errors?: unknown };
  const faults = Array.isArray(errors)
    ? errors.filter((fault): fault is GraphQLError => fault instanceof GraphQLError).slice(0, MAX_FAULTS)
    : [];
  return faults.length === 0 ? [error] : faults;
}

function formatOne(error: GraphQLError, log: (message: string, cause: string) => void): GraphQLError {
  const { code, message, hint, field, details, texts } = errorBehind(error, log).toBody();
  return new GraphQLError(message, {
    nodes: error.nodes,
    source: error.source,
    positions: error.positions,
    path: error.path,
    extensions: { code, status: ERROR_CODES[code].status, hint, field, details, texts },
  });
}

function errorBehind(error: GraphQLError, log: (message: string, cause: string) => void): DrvsError {
  const { originalError } = error;
  // What graphql-js and the server themselves say about a document is about the document.
  if (!originalError || originalError instanceof GraphQLError)
    return new DrvsError('InvalidInput', error.message, {
      hint: 'See docs/api/graphql.md, or introspect the schema, for the fields and their arguments.',
    });
  return toPublicError(originalError, log);
}
